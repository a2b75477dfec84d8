// Determines which consumers must be read to plan an undo. See declarative/planning/relevant-rows.ts.
import { stringsIn } from '../../base/json.ts'
import type { RowChange } from '../../event-log/event.ts'
import { memberships } from '../../model/entities/consumer-groups.ts'
import type { Entity } from '../../model/schema.ts'
import type { StoredRows } from '../declarative/planning/matching.ts'
import type { RelevantRows } from '../declarative/planning/relevant-rows.ts'

/**
 * @param entities  by the names of their tables
 * @param stored    the rows that have been read so far
 */
export function selectRowsForUndo(
  relevantRows: RelevantRows,
  entities: ReadonlyMap<string, Entity>,
  events: readonly RowChange[],
  stored: StoredRows,
): void {
  const plugins = [...(stored.get('plugins') ?? [])]
  let changesCallers = false
  for (const { entity: table, old, new: next } of events) {
    const entity = entities.get(table)
    if (!entity) continue
    for (const row of [old, next]) if (row) relevantRows.addRow(entity, row)
    if (next && next.id !== old?.id) relevantRows.addReferrers(entity.name, next.id)
    if (old && entity.name === 'plugins') plugins.push(old)
    changesCallers ||= relevantRows.partialKinds.includes(entity.name)
  }
  if (!changesCallers) return
  // `CallerOpenings` reads the consumers that security plugins refer to, and checks whether a group has any
  // member.
  for (const text of new Set(plugins.flatMap(({ config = null }) => stringsIn(config)))) {
    relevantRows.add('consumers', 'id', text.toLowerCase())
    relevantRows.add('consumers', 'username', text.toLowerCase(), 'any-case')
  }
  for (const { id } of stored.get('consumer_groups') ?? [])
    relevantRows.add(memberships.name, 'consumer_group', id, 'sample')
}
