// The record of the last import from Kong. At startup, a node uses it to detect whether Kong's tables or the
// gateway have changed since.
import { type RawBuilder, sql } from 'kysely'
import { type AnyDatabase, queryOneRow } from '../../datastore/postgres/migration-session.ts'
import { importedTables } from '../../node/host/plugins.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'

/** Stored as the note `imported`, so members are only ever added. */
export interface ImportRecord {
  /** The schema of Kong's tables; null if they are in another database. */
  readonly schema: string | null
  /** The digest of Kong's entities; null if they had changed before the record was written. */
  readonly kong: string | null
  /** The digest of the gateway's entities; null for an import stored by 0.4.0, which has no record. */
  readonly own: string | null
}

/** The digest of tables without rows. */
export const emptyDigest = ''

/**
 * Selects a digest that changes whenever a row changes. Empty tables do not affect it. It runs on Postgres
 * 9.5.
 */
export function digestQuery(tables: readonly string[], schema?: string): RawBuilder<{ digest: string }> {
  const parts = tables.toSorted().map(
    (name) => sql`(select ${sql.lit(`${name}:`)} || count(*) || ':' || sum(hashtext(row_to_json(t)::text))
      from ${schema === undefined ? sql.id(name) : sql.id(schema, name)} t)`,
  )
  return sql`select concat_ws(' ', variadic array[${sql.join(parts)}]::text[]) as digest`
}

/** Returns the tables that had rows when the digest was computed. */
export function tablesOfDigest(digest: string): string[] {
  return digest.split(/:\d+:-?\d+ ?/).filter(Boolean)
}

/** The tables of the gateway's entities, with referenced tables first. */
export function gatewayTableNames(plugins: readonly Plugin[]): string[] {
  return importedTables(plugins).map(({ name }) => name)
}

export async function gatewayDigest(db: AnyDatabase, plugins: readonly Plugin[]): Promise<string> {
  return (await queryOneRow(db, digestQuery(gatewayTableNames(plugins)))).digest
}

/** @param schema  the gateway's schema. Default: the session's schema. */
export function recordQuery(schema?: string): RawBuilder<{ detail: ImportRecord }> {
  const notes = schema === undefined ? sql.id('datastore_notes') : sql.id(schema, 'datastore_notes')
  return sql`select detail from ${notes} where name = 'imported'`
}

export async function readRecord(db: AnyDatabase): Promise<ImportRecord | undefined> {
  return (await recordQuery().execute(db)).rows[0]?.detail
}

/** Does nothing if a record already exists. */
export async function addRecord(db: AnyDatabase, record: ImportRecord): Promise<void> {
  await sql`insert into datastore_notes (name, detail) values ('imported', ${JSON.stringify(record)})
    on conflict do nothing`.execute(db)
}

/** Call it in the transaction of the import. */
export async function replaceRecord(trx: AnyDatabase, record: ImportRecord): Promise<void> {
  await sql`delete from datastore_notes where name in ('imported', 'import-refused')`.execute(trx)
  await addRecord(trx, record)
}
