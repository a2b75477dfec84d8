// A catalog with the rows of configuration files, as an empty gateway would store them.
import type { Plan } from '../../admin/declarative/planning/plan.ts'
import type { Row } from '../../base/json.ts'
import type { Catalog, Lookup, Table } from '../../catalog/catalog.ts'
import { cacheKey, keyOfRow } from '../../catalog/keys.ts'
import { isProjected } from '../../catalog/projected-tables.ts'
import { tableOf } from '../../model/stored.ts'
import type { RouteTables } from '../../proxy/routing/plans/route-tables.ts'

const noRows: readonly Row[] = []

/** @param tables  empty tables, which get the rows that routing needs */
export function fileCatalog(plan: Plan, tables: RouteTables): Catalog {
  const rowsByTable = new Map<string, Row[]>()
  for (const { row, entry } of plan.kinds.flatMap(plan.rowsOf)) {
    if (!entry) continue
    const table = tableOf(entry.entity)
    if (!rowsByTable.get(table.name)?.push(row)) rowsByTable.set(table.name, [row])
    if (isProjected(table, row)) tables.projections[table.name]?.patch(null, row)
  }
  const indexes = new Map<string, ReadonlyMap<string, readonly Row[]>>()
  const many = ({ name }: Table, lookup: Lookup, ...values: (string | null)[]) => {
    const index =
      indexes.get(lookup.prefix) ?? Map.groupBy(rowsByTable.get(name) ?? [], (row) => keyOfRow(lookup, row))
    indexes.set(lookup.prefix, index)
    return index.get(cacheKey(lookup, values)) ?? noRows
  }
  const one = (...query: Parameters<typeof many>) => many(...query)[0] ?? null
  const view = { position: 1, holds: () => true, one, many }
  return { position: () => 1, waitForPosition: async () => {}, view: () => view }
}
