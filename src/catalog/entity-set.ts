// The entities (tables) of the catalog, with the lookups and relations derived from their definitions.
// Reloading the plugins replaces the set.
import { isDeepStrictEqual } from 'node:util'
import type { Table } from '../model/tables/define.ts'
import { EmptyLists } from './empty-lists.ts'
import type { Query } from './keys.ts'
import { Relations } from './relations.ts'

export class EntitySet {
  readonly all: readonly Table[]
  /** Finds the list lookups that are known to be empty for a new row, and so need no query. */
  readonly emptyLists: EmptyLists
  readonly relations: Relations
  readonly #byName: ReadonlyMap<string, Table>
  readonly #byPrefix = new Map<string, Omit<Query, 'values'>>()

  /** @throws {TypeError} if two lookups have the same prefix, and so would share entries */
  constructor(entities: readonly Table[]) {
    for (const entity of entities) {
      for (const lookup of entity.lookups) {
        const { prefix } = lookup
        if (prefix.includes(':')) throw new TypeError(`cache key prefix "${prefix}" contains a colon`)
        const owner = this.#byPrefix.get(prefix)?.entity.name
        if (owner) throw new TypeError(`cache key prefix "${prefix}" is used by ${owner} and ${entity.name}`)
        this.#byPrefix.set(prefix, { entity, lookup })
      }
    }
    this.#byName = new Map(entities.map((entity) => [entity.name, entity]))
    this.all = [...this.#byName.values()]
    this.emptyLists = new EmptyLists(this.all)
    this.relations = new Relations(this.all)
  }

  /** Returns a set with `entities` added or replaced. */
  with(entities: readonly Table[]): EntitySet {
    const others = this.all.filter(({ name }) => !entities.some((entity) => entity.name === name))
    return new EntitySet([...others, ...entities])
  }

  get(name: string): Table | undefined {
    return this.#byName.get(name)
  }

  findLookup(prefix: string): Omit<Query, 'values'> | undefined {
    return this.#byPrefix.get(prefix)
  }

  /**
   * Returns the name of the first entity whose lookups differ from the current ones. Change events could
   * no longer invalidate the cache entries that were stored under its old lookup keys.
   */
  findChangedLookups(entities: readonly Table[]): string | undefined {
    return entities.find(({ name, lookups }) => {
      const current = this.get(name)
      return current && !isDeepStrictEqual(current.lookups, lookups)
    })?.name
  }
}
