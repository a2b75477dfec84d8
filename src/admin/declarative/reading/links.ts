// Reads the short form of rows that only link two others (`Entity.links`): `groups: [{name: gold}]` in a
// consumer.
import type { Entity } from '../../../model/schema.ts'
import type { Entry, Outside } from '../entry.ts'

export interface LinkList {
  readonly entity: Entity
  /** The field that refers to the entry which has the list. */
  readonly own: string
  /** The field that refers to the entity which an item of the list names. */
  readonly other: string
}

/** Returns the lists by the kind that has them and then by their name, such as `consumers` and `groups`. */
export function linkListsOf(entities: Iterable<Entity>): ReadonlyMap<string, ReadonlyMap<string, LinkList>> {
  const lists = new Map<string, Map<string, LinkList>>()
  for (const entity of entities)
    for (const [own, { list, other }] of Object.entries(entity.links ?? {})) {
      const kind = entity.fields[own]?.reference as string
      lists.set(kind, new Map(lists.get(kind)).set(list, { entity, own, other }))
    }
  return lists
}

/** A file may state a link at both of its ends, as decK's dumps do. The references must be resolved. */
export function withoutRepeatedLinks(entries: readonly Entry[]): readonly Entry[] {
  const numbers = new Map<Entry, number>()
  const identify = (end: Entry | Outside | undefined) => {
    if (!end || !('entity' in end)) return end
    if (!numbers.has(end)) numbers.set(end, numbers.size)
    return numbers.get(end)
  }
  const seen = new Set<string>()
  return entries.filter(({ entity: { name, links }, references }) => {
    if (!links) return true
    const key = JSON.stringify([name, ...Object.keys(links).map((field) => identify(references.get(field)))])
    return !seen.has(key) && seen.add(key)
  })
}
