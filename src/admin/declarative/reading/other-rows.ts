// Reads and writes `_rows`, the section of a backup with the rows that files cannot otherwise express: Kong
// 0.8's APIs with their consumers and plugins, tokens, and sessions. Each row is a line of JSON, as Postgres
// stored it. Nothing validates these rows, so only an import writes them, and never the Admin API.
import { isObject, type Json, type Row } from '../../../base/json.ts'
import type { StoreTransaction } from '../../../datastore/rows/store.ts'
import type { Table, TableField } from '../../../model/tables/define.ts'
import { isUuid } from '../../../model/tables/uuid.ts'
import { RowsLeftOut } from '../errors.ts'
import { locationOf, type Member, membersOf } from '../yaml/source-locations.ts'
import type { Report } from './report.ts'

/** Rows by table name. A table without rows is absent. */
export type OtherRows = ReadonlyMap<string, readonly Row[]>

const batchSize = 2000

export function lineOf(row: Row): string {
  // Dollar signs are escaped, so that no value is mistaken for a placeholder when the file is read.
  return JSON.stringify(row).replaceAll('$', '\\u0024')
}

/** Formats the row counts, e.g. `apis (2), gateway_sessions (40)`. */
export function countOtherRows(rows: ReadonlyMap<string, { readonly length: number }>): string {
  return [...rows].map(([table, { length }]) => `${table} (${length})`).join(', ')
}

/** Collects the `_rows` of all files, and adds a `RowsLeftOut` warning for each file that has any. */
export function readOtherRows(roots: readonly Member[], report: Report): OtherRows {
  const all = new Map<string, readonly Row[]>()
  for (const root of roots) {
    const section = membersOf(root).get('_rows')
    if (!section || !isObject(section.value)) continue
    const lists = [...membersOf(section)].map(
      ([table, list]) => [String(table), readList(list, report)] as const,
    )
    const fileRows = new Map(lists.filter(([, rows]) => rows.length > 0))
    if (fileRows.size > 0) report.addIssue(new RowsLeftOut(countOtherRows(fileRows), locationOf(section)))
    for (const [table, rows] of fileRows) all.set(table, [...(all.get(table) ?? []), ...rows])
  }
  return all
}

function readList(list: Member, report: Report): readonly Row[] {
  if (!Array.isArray(list.value)) {
    if (list.value !== null) report.add(list, 'expected a list of entities')
    return []
  }
  return [...membersOf(list).values()].flatMap((line) => {
    const row = parseRow(line.value)
    if (!row) report.add(line, 'expected an entity with an id, encoded as a JSON string')
    return row ? [row] : []
  })
}

function parseRow(line: Json): Row | undefined {
  try {
    const row: Json = JSON.parse(line as string)
    return isObject(row) && isUuid(row.id) ? row : undefined
  } catch {
    return undefined
  }
}

/**
 * Inserts the rows whose ids the datastore lacks, and returns their number.
 * @param tables  with referenced tables first, or a foreign key would fail
 */
export async function insertOtherRows(
  transaction: StoreTransaction,
  tables: readonly Table[],
  rows: OtherRows,
): Promise<number> {
  let inserted = 0
  for (const table of tables.filter(({ name }) => rows.has(name))) {
    const stored = await readIds(transaction, table)
    const missing = rows.get(table.name)?.filter(({ id }) => !stored.has(id)) ?? []
    for (let from = 0; from < missing.length; from += batchSize) {
      const batch = missing.slice(from, from + batchSize)
      await transaction.insertMany(withColumnsOf(table, batch), batch)
    }
    inserted += missing.length
  }
  return inserted
}

async function readIds(transaction: StoreTransaction, table: Table): Promise<ReadonlySet<unknown>> {
  const ids = new Set<unknown>()
  for (let after: string | null | undefined = null; after !== undefined; ) {
    const rows = await transaction.listById(table, { after, size: batchSize })
    for (const { id } of rows) ids.add(id)
    after = rows[batchSize - 1]?.id as string | undefined
  }
  return ids
}

/**
 * Adds the columns that the rows have and the entity does not declare. Postgres converts the values, so any
 * type will do.
 */
function withColumnsOf(table: Table, rows: readonly Row[]): Table {
  const undeclared: TableField = { type: 'string' }
  const columns = new Set(rows.flatMap((row) => Object.keys(row)))
  const fields = Object.fromEntries([...columns].map((column) => [column, undeclared]))
  return { ...table, fields: { ...fields, ...table.fields } }
}
