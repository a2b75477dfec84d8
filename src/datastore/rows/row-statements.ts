// The SQL that writes rows, in a transaction of their own or in a shared commit.
import assert from 'node:assert/strict'
import { type RawBuilder, sql } from 'kysely'
import pg from 'pg'
import type { Row } from '../../base/json.ts'
import type { Table } from '../../model/tables/define.ts'

type Sql = RawBuilder<unknown>

/**
 * Returns the part of an `insert` after its table.
 * @param json  an expression for the rows as a `jsonb` array
 */
export function insertion(entity: Table, rows: readonly Row[], json = parameterOf(rows)): Sql {
  const columns = columnsOf(entity, rows).filter((column) => rows.some((row) => row[column] !== undefined))
  if (columns.length === 0) return sql`default values`
  const names = namesOf(columns)
  return sql`(${names}) select ${names} from ${toTableRows(entity, json)}`
}

/**
 * Returns the `set` list of an `update` that replaces all mutable columns.
 * @param json  an expression for a `jsonb` array with the row
 */
export function assignments(entity: Table, row: Row, json = parameterOf([row])): Sql {
  const columns = columnsOf(entity, [row]).filter((column) => isMutable(entity, column))
  const given = columns.filter((column) => row[column] !== undefined)
  const omitted = columns.filter((column) => row[column] === undefined)
  const defaults = omitted.map((column) => sql`${sql.ref(column)} = default`)
  if (given.length === 0) return sql.join(defaults)
  const names = namesOf(given)
  return sql.join([sql`(${names}) = (select ${names} from ${toTableRows(entity, json)})`, ...defaults])
}

function parameterOf(rows: readonly Row[]): Sql {
  return sql`${JSON.stringify(rows)}::jsonb`
}

function isMutable({ fields }: Table, column: string): boolean {
  return column !== 'id' && !(column === 'created_at' && fields[column]?.readOnly)
}

function columnsOf({ name, fields }: Table, rows: readonly Row[]): string[] {
  for (const column of rows.flatMap((row) => Object.keys(row)))
    assert(column in fields, `${name} has no ${column}`)
  return Object.keys(fields)
}

/** One raw string costs kysely far less than an AST node for each column. */
function namesOf(columns: readonly string[]): Sql {
  return sql.raw(columns.map(pg.escapeIdentifier).join(', '))
}

/** Converts rows to the table's row type, with Postgres' own conversions from JSON. */
function toTableRows({ name }: Table, json: Sql): Sql {
  return sql`jsonb_populate_recordset(null::${sql.table(name)}, ${json})`
}
