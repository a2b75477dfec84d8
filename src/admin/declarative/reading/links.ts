// Reads the short form of rows that only link two others (`Entity.links`): `groups: [{name: gold}]` in a
// consumer.
import type { Entity } from '../../../model/schema.ts'
import type { Entry, ExternalReference } from '../entry.ts'

export interface LinkList {
  readonly entity: Entity
  /** The field that refers to the entry containing the list. */
  readonly ownerField: string
  /** The field that refers to the entity identified by each list item. */
  readonly targetField: string
}

/** Returns the lists by the kind that has them and then by their name, such as `consumers` and `groups`. */
export function linkListsOf(entities: Iterable<Entity>): ReadonlyMap<string, ReadonlyMap<string, LinkList>> {
  const lists = new Map<string, Map<string, LinkList>>()
  for (const entity of entities)
    for (const [ownerField, { list, other: targetField }] of Object.entries(entity.links ?? {})) {
      const kind = entity.fields[ownerField]?.reference as string
      lists.set(kind, new Map(lists.get(kind)).set(list, { entity, ownerField, targetField }))
    }
  return lists
}

/**
 * Removes duplicate links. A file may declare a link at both of its ends, as decK's dumps do. Call this only
 * after references have been resolved.
 */
export function withoutRepeatedLinks(entries: readonly Entry[]): readonly Entry[] {
  const entryIndexes = new Map<Entry, number>()
  const identify = (end: Entry | ExternalReference | undefined) => {
    if (!end || !('entity' in end)) return end
    if (!entryIndexes.has(end)) entryIndexes.set(end, entryIndexes.size)
    return entryIndexes.get(end)
  }
  const seen = new Set<string>()
  return entries.filter(({ entity: { name, links }, references }) => {
    if (!links) return true
    const key = JSON.stringify([name, ...Object.keys(links).map((field) => identify(references.get(field)))])
    return !seen.has(key) && seen.add(key)
  })
}
