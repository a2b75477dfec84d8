// Finds the list lookups whose result is known without a read. When a row is created, no other row refers to
// it yet. So a list of rows that refer to it is empty, except for the common rows: those that belong to every
// list of the lookup (`Lookup.everywhere`).

import type { RowChange } from '../event-log/event.ts'
import type { Table } from '../model/tables/define.ts'
import { idOf } from './apply.ts'
import type { Query } from './keys.ts'

type ListLookup = Omit<Query, 'values'>

/** No row has this id, so a list for it has only the rows that are in all lists. */
const unusedId = '00000000-0000-0000-0000-000000000000'

export class EmptyLists {
  /** Lookups of lists, by the entity that their first column refers to. */
  readonly #lookups = new Map<string, ListLookup[]>()

  constructor(entities: Iterable<Table>) {
    for (const entity of entities) {
      for (const lookup of entity.lookups) {
        const target = entity.fields[lookup.by[0] ?? '']?.references
        if (!lookup.many || target === undefined) continue
        this.#lookups.set(target, [...(this.#lookups.get(target) ?? []), { entity, lookup }])
      }
    }
  }

  /** Returns the lists that come into existence with this change. */
  createdBy({ entity, operation, new: row }: RowChange): readonly Query[] {
    if (operation !== 'create' || !row) return []
    return (this.#lookups.get(entity) ?? []).map((lookup) => listOf(lookup, idOf(row)))
  }

  /** Returns a query for the common rows of each lookup that can have any. */
  common(): readonly Query[] {
    const lookups = [...this.#lookups.values()].flat()
    return lookups.filter(({ lookup }) => lookup.everywhere).map((lookup) => commonRowsQuery(lookup))
  }
}

export function commonRowsQuery(lookup: ListLookup): Query {
  return listOf(lookup, unusedId)
}

function listOf({ entity, lookup }: ListLookup, id: string): Query {
  return { entity, lookup, values: lookup.by.map((_, i) => (i === 0 ? id : null)) }
}
