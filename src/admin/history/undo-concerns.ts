// Tells which consumers an undo concerns. See declarative/planning/concerned-rows.ts.
import { stringsIn } from '../../base/json.ts'
import type { RowChange } from '../../event-log/event.ts'
import { memberships } from '../../model/entities/consumer-groups.ts'
import type { Entity } from '../../model/schema.ts'
import type { ConcernedRows } from '../declarative/planning/concerned-rows.ts'
import type { StoredRows } from '../declarative/planning/matching.ts'

/**
 * @param entities  by the names of their tables
 * @param stored    the rows that have been read so far
 */
export function addUndoConcerns(
  concerned: ConcernedRows,
  entities: ReadonlyMap<string, Entity>,
  events: readonly RowChange[],
  stored: StoredRows,
): void {
  const plugins = [...(stored.get('plugins') ?? [])]
  let changesCallers = false
  for (const { entity: table, old, new: next } of events) {
    const entity = entities.get(table)
    if (!entity) continue
    for (const row of [old, next]) if (row) concerned.addRow(entity, row)
    if (next && next.id !== old?.id) concerned.addReferrers(entity.name, next.id)
    if (old && entity.name === 'plugins') plugins.push(old)
    changesCallers ||= concerned.partialKinds.includes(entity.name)
  }
  if (!changesCallers) return
  // `CallerOpenings` reads the consumers that guards name, and asks whether a group has any member.
  for (const text of new Set(plugins.flatMap(({ config = null }) => stringsIn(config)))) {
    concerned.add('consumers', 'id', text.toLowerCase())
    concerned.add('consumers', 'username', text.toLowerCase(), 'any-case')
  }
  for (const { id } of stored.get('consumer_groups') ?? [])
    concerned.add(memberships.name, 'consumer_group', id, 'sample')
}
