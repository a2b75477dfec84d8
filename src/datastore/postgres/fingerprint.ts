// The fingerprint of a Postgres datastore (its server, tables, triggers and active key), and the guard: an
// SQL check that fails unless the datastore still has that fingerprint.
import { type RawBuilder, sql } from 'kysely'
import { schemaTables } from './parts.ts'

/**
 * How much the guard checks. `tables` shows that the tables are the inspected ones, so their rows can be
 * trusted. `triggers` also shows that a change would reach the log, and that the keyring has the same key. It
 * costs the server about five times as much. `transaction` also locks the tables that later statements may
 * use, see lock-wait.ts.
 */
export type Scope = 'tables' | 'triggers' | 'transaction'

/** Changes with the server, the database and the table of the log. */
const tables = `concat(extract(epoch from pg_postmaster_start_time()), '@', pg_relation_filepath(to_regclass('events')))`

/** Includes the triggers of foreign keys. A range of oids takes one scan of an index. */
function triggers(lowestOid: string, highestOid: string): string {
  return `(select count(*) from pg_trigger where tgrelid between ${lowestOid} and ${highestOid} and tgenabled <> 'D')`
}

/**
 * The logged tables, and the tables that refer to them. A restore with `--clean` locks these before all
 * others.
 */
const lockedTables = sql`(
  with logged as (select t.oid from ${schemaTables} t join pg_trigger on tgrelid = t.oid where tgname ~ '^(log|refuse)_')
  select string_agg(quote_ident(name), ',' order by name) from ${schemaTables} t
  where oid in (table logged union select conrelid from pg_constraint where confrelid in (table logged)))`

const activation = '(select coalesce(max(id), 0) from datastore_keyring)'

/** @param hasKeyring  false for a datastore stored by 0.4.0 or older */
export function currentFingerprint(hasKeyring: boolean): RawBuilder<string> {
  return sql<string>`(
  select concat_ws(' ', ${sql.raw(tables)}, lowest, highest, ${sql.raw(triggers('lowest', 'highest'))},
    ${sql.raw(hasKeyring ? activation : "'-'")}, ${lockedTables})
  from (select min(oid) as lowest, max(oid) as highest from ${schemaTables} t) span)`
}

/**
 * SQL cannot raise an error, so the guard reads a setting that does not exist. It also locks `events` against
 * a drop until the transaction ends: a restore drops all tables before it creates the first, so the
 * transaction meets no half-filled one.
 */
export function guardOf(fingerprint: string, scope: Scope): string {
  const [tablesId, lowest, highest, count, activationId, ...names] = fingerprint.split(' ')
  const conditions = [`${tables} = '${tablesId}'`]
  if (scope !== 'tables') conditions.push(`${triggers(`'${lowest}'`, `'${highest}'`)} = ${count}`)
  if (scope !== 'tables' && activationId !== '-') conditions.push(`${activation} = ${activationId}`)
  // Postgres locks the tables of an unused `with` query, but neither plans it nor demands rights for it.
  const locks = scope === 'transaction' ? `with unused as (select from ${names.join(' ')}) ` : ''
  return `${locks}select current_setting(case when ${conditions.join(' and ')} then 'role' else 'troop.datastore_has_changed' end)
    from (select count(*) from events where false) locked`
}
