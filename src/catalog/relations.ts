// Defines which lookups follow from a row, so that one read can serve them all. A request that has found a
// credential next needs its consumer, and then that consumer's plugins and groups.
import type { Relation } from '../datastore/rows/store.ts'
import type { Lookup, Table } from '../model/tables/define.ts'

export class Relations {
  /** By the prefix of a lookup. */
  readonly #relations = new Map<string, readonly Relation[]>()

  constructor(entities: Iterable<Table>) {
    // Entities without events are left out, since nothing would keep their cache entries correct.
    const logged = [...entities].filter(({ logged }) => logged !== false)
    for (const entity of logged) {
      const relations = relationsOf(entity, logged, [entity])
      for (const { prefix, many } of entity.lookups) if (!many) this.#relations.set(prefix, relations)
    }
  }

  /**
   * Lists have no relations: each of their rows would bring further rows.
   * @param isUsed  false for a table that no request currently needs
   */
  of({ prefix }: Lookup, isUsed: IsUsed = () => true): readonly Relation[] {
    return onlyUsed(this.#relations.get(prefix) ?? [], isUsed)
  }
}

type IsUsed = (entity: Table) => boolean

function onlyUsed(relations: readonly Relation[], isUsed: IsUsed): Relation[] {
  const used = relations.filter(({ entity }) => isUsed(entity))
  return used.map((relation) => ({ ...relation, next: onlyUsed(relation.next, isUsed) }))
}

/** @param path  the entities that led here; references can form a cycle */
function relationsOf(entity: Table, all: readonly Table[], path: readonly Table[]): Relation[] {
  return [...referredRows(entity, all, path), ...referringLists(entity, all)]
}

/** The rows that a row of `from` refers to, if they can be looked up by id. */
function referredRows(from: Table, all: readonly Table[], path: readonly Table[]): Relation[] {
  return Object.keys(from.fields).flatMap((column) => {
    const entity = all.find(({ name }) => name === targetOf(from, column))
    const lookup = entity?.lookups.find((lookup) => !lookup.many && columnOf(lookup) === 'id')
    if (!entity || !lookup || path.includes(entity)) return []
    return [{ column, entity, lookup, next: relationsOf(entity, all, [...path, entity]) }]
  })
}

/** The lists of rows that refer to a row of `target`. */
function referringLists(target: Table, all: readonly Table[]): Relation[] {
  return all.flatMap((entity) =>
    entity.lookups
      .filter((lookup) => lookup.many && targetOf(entity, columnOf(lookup)) === target.name)
      .map((lookup) => ({ column: 'id', entity, lookup, next: [] })),
  )
}

/** Returns the only column of a lookup, or undefined if more than one value decides on its rows. */
function columnOf({ by, everywhere }: Lookup): string | undefined {
  return by.length === 1 && !everywhere ? by[0] : undefined
}

function targetOf({ fields }: Table, column: string | undefined): string | undefined {
  const field = column === undefined ? undefined : fields[column]
  return field?.type === 'id' ? field.references : undefined
}
