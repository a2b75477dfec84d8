// Finds "suspect" rows: the few rows of large tables that a node may be unable to run, such as those of a
// plugin that it lacks.

import { type RawBuilder, sql } from 'kysely'
import type { Row } from '../../base/json.ts'
import { decryptLiveRow, decryptRow } from '../../base/sealed-row.ts'
import { preloadFilter, type Table } from '../../model/tables/define.ts'
import type { Database } from '../postgres/database.ts'
import { hasValues } from './postgres-reader.ts'

/** A row is suspect if it meets one of the conditions. */
export interface Suspects {
  /** One of these columns contains one of the strings in `texts`. */
  readonly columns: readonly string[]
  readonly texts: readonly string[]
  /** The column `name` has none of these values. */
  readonly otherNameThan?: readonly string[]
}

export interface SuspectTable {
  readonly table: Table
  readonly suspects: Suspects
}

export interface SuspectRows {
  /** See `readSuspects`. */
  readonly readAll: (tables: readonly SuspectTable[]) => Promise<ReadonlyMap<string, readonly Row[]>>
  /** See `readSuspect`. */
  readonly readOne: (table: string, id: string) => Promise<Row | undefined>
}

export function postgresSuspects(database: Database): SuspectRows {
  return {
    readAll: (tables) => readSuspects(database, tables),
    readOne: (table, id) => readSuspect(database, table, id),
  }
}

/** The row limit for each table. The rows arrive in one reply, which the main thread parses at once. */
const rowsMax = 5000

/**
 * Returns the rows by the name of their table, from one statement. Rows that every node has in memory are
 * left out.
 * @throws {DatastoreAway} {DatastoreError}
 */
export async function readSuspects(
  database: Database,
  tables: readonly SuspectTable[],
): Promise<ReadonlyMap<string, readonly Row[]>> {
  const parts = tables.map(({ table, suspects }) => {
    const isInMemory = table.whole ? hasValues(preloadFilter(table)) : sql`false`
    return sql`(select ${table.name}::text as name, to_jsonb(entity) as image from ${sql.table(table.name)} entity
      where (${conditionOf(suspects)}) and not (${isInMemory}) limit ${rowsMax})`
  })
  const query = sql<{ name: string; image: Row }>`${sql.join(parts, sql` union all `)}`
  const { rows } = await query.execute(database.primary)
  const byTable = Map.groupBy(rows, ({ name }) => name)
  return new Map(
    [...byTable].map(([name, found]) => [
      name,
      found.map(({ image }) => decryptLiveRow(database.keyring, name, image)),
    ]),
  )
}

/**
 * Reads a row of any table, declared or not.
 * @throws {DatastoreAway} {DatastoreError}
 */
export async function readSuspect(database: Database, table: string, id: string): Promise<Row | undefined> {
  const query = sql<{
    image: Row
  }>`select to_jsonb(entity) as image from ${sql.table(table)} entity where id = ${id}`
  const [found] = (await query.execute(database.primary)).rows
  return found && decryptRow(database.keyring, table, found.image)
}

function conditionOf({ columns, texts, otherNameThan: names }: Suspects): RawBuilder<unknown> {
  const conditions = columns.flatMap((column) =>
    texts.map((text) => sql`strpos(${sql.ref(`entity.${column}`)}::text, ${text}) > 0`),
  )
  if (names) conditions.push(sql`entity.name <> all(${names}::text[])`)
  return sql.join(conditions, sql` or `)
}
