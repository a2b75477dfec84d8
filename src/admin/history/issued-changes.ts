// Excludes certificates that the acme plugin has obtained in the meantime from an undo. The history hides
// these changes, and reverting one would leave a site without its certificate and use up another ACME order.
import type { LoggedChange } from '../../event-log/event-pages.ts'
import type { Entity } from '../../model/schema.ts'
import { isIssuedRow } from '../../model/stored.ts'
import type { ChangeWithEvents } from './change-log.ts'

/**
 * Returns the changes to revert. A change made by a plugin is included if it follows a change to the same row
 * or name, because that earlier change cannot be reverted without it.
 * @param entities  by table name
 */
export function withoutPluginIssuedChanges(
  changes: readonly ChangeWithEvents[],
  entities: ReadonlyMap<string, Entity>,
): readonly ChangeWithEvents[] {
  // The operator selected exactly this change.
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
