// Reads the rows needed for the warnings of a write. Uses the tables that the node has preloaded in memory
// where that is cheaper than a query.
import { isObject, type Json, type Row } from '../../base/json.ts'
import type { RowReader } from '../../datastore/rows/store.ts'
import type { Table } from '../../model/tables/define.ts'

export type NeighbourReader = Pick<RowReader, 'listById' | 'countUpTo' | 'distinct'>

/** Returns the rows that `Table.whole` describes, by id; undefined while the node lacks them. */
export type PreloadedTables = (table: Table) => ReadonlyMap<string, Row> | undefined

/** Memory has no indexes, so the datastore finds the rows of a larger table faster. */
const maxScannedRows = 5000

/** Memory lacks the plugins of consumers, so a filter that names a consumer goes to the store. */
export function memoryReader(preloadedTables: PreloadedTables, store: NeighbourReader): NeighbourReader {
  const rowsOf = (table: Table) => {
    const rows = preloadedTables(table)
    return rows && rows.size <= maxScannedRows ? [...rows.values()] : undefined
  }
  return {
    async listById(table, page) {
      const { where = {}, containing = {}, size } = page
      const rows = where.consumer ? undefined : rowsOf(table)
      if (!rows) return store.listById(table, page)
      const filter = Object.entries(where)
      return rows
        .filter(
          (row) =>
            filter.every(([column, value]) => (row[column] ?? null) === value) && contains(row, containing),
        )
        .sort((a, b) => (String(a.id) < String(b.id) ? -1 : 1))
        .slice(0, size)
    },
    async countUpTo(table, rowsMax) {
      const rows = preloadedTables(table)
      return rows ? Math.min(rows.size, rowsMax) : store.countUpTo(table, rowsMax)
    },
    async distinct(table, column) {
      const values = rowsOf(table)?.flatMap((row) =>
        (row[column] ?? null) === null ? [] : String(row[column]),
      )
      return values ? [...new Set(values)].sort() : store.distinct(table, column)
    },
  }
}

/** Works like the Postgres containment operator `@>`. */
function contains(container: Json | undefined, part: Json): boolean {
  if (Array.isArray(part))
    return Array.isArray(container) && part.every((one) => container.some((other) => contains(other, one)))
  if (!isObject(part)) return container === part
  return (
    isObject(container) && Object.entries(part).every(([name, value]) => contains(container[name], value))
  )
}
