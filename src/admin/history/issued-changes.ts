// Keeps an undo away from the certificates that acme has got meanwhile. The history hides these changes, and
// taking one back would cost a site its certificate and the operator an order.
import type { LoggedChange } from '../../event-log/event-pages.ts'
import type { Entity } from '../../model/schema.ts'
import { isIssuedRow } from '../../model/stored.ts'
import type { WholeChange } from './change-log.ts'

/**
 * Returns the changes to take back. A plugin's change is among them if it follows one of the same row or
 * name, which cannot be taken back without it.
 * @param entities  by the names of their tables
 */
export function withoutIssuing(
  changes: readonly WholeChange[],
  entities: ReadonlyMap<string, Entity>,
): readonly WholeChange[] {
  // The operator has named this very change.
  if (changes.length === 1) return changes
  const touched = new Set<string>()
  return changes.filter(({ actor, events }) => {
    const tagged = events.filter(({ entity }) => entities.get(entity)?.issuedTag !== undefined)
    const keys = tagged.flatMap(keysOf)
    const isIssuing =
      actor === 'plugins' &&
      tagged.some(({ entity, new: row }) => row && isIssuedRow(entities.get(entity) as Entity, row))
    if (isIssuing && !keys.some((key) => touched.has(key))) return false
    for (const key of keys) touched.add(key)
    return true
  })
}

function keysOf({ entity, old, new: next }: LoggedChange): string[] {
  return [old?.id, old?.name, next?.id, next?.name].filter(Boolean).map((value) => `${entity} ${value}`)
}
