// Inspects the condition of a Postgres datastore. gate.ts decides whether a node may use it.

import { type RawBuilder, sql } from 'kysely'
import { isAgreed } from './agreement.ts'
import { currentFingerprint } from './fingerprint.ts'
import type { DatastoreDefect, Inspection } from './gate.ts'
import { type AnyDatabase, queryOneRow } from './migration-session.ts'
import { missingBasicPart, missingPart, schemaTables } from './parts.ts'
import { newestActivation } from './sealing.ts'

/** The names of the migrations that a datastore must have, by the table that records them. */
export type NeededMigrations = ReadonlyMap<string, readonly string[]>

interface Outline {
  /** A restore creates functions before tables, and `--clean` drops them last. */
  readonly hasLog: boolean
  readonly isRestoring: boolean
  readonly isAgreed: boolean
  readonly isReadOnly: boolean
  readonly tables: readonly string[]
  /** A table with triggers that another session has locked exclusively. */
  readonly locked: string | null
}

interface Contents {
  readonly missing: string | null
  readonly empty: string | null
  readonly pending: string | null
  readonly cluster: string | null
  readonly hasRoutes: boolean
  readonly keyId: string | null
  readonly fingerprint: string
}

/**
 * A pooler keeps the sessions of a finished restore open, under its name. A running restore pauses far
 * shorter than this. Postgres hides the state of another user's session, which therefore always counts.
 */
const isLeftOver = sql`coalesce(state = 'idle' and state_change < clock_timestamp() - interval '5 s', false)`

/** Reads only the system catalogs, so it never waits for a lock. */
const outlineQuery = sql<Outline>`
  select ${isAgreed} as "isAgreed", array(select name from ${schemaTables} t) as tables,
    pg_is_in_recovery() or current_setting('default_transaction_read_only')::boolean as "isReadOnly",
    exists (select from pg_proc where proname = 'append_event'
      and pronamespace = to_regnamespace(quote_ident(current_schema()))) as "hasLog",
    exists (select from pg_stat_activity
      where datname = current_database() and application_name = 'pg_restore' and not ${isLeftOver}) as "isRestoring",
    (select min(name) from ${schemaTables} t join pg_locks on relation = t.oid
      where database = (select oid from pg_database where datname = current_database())
        and mode = 'AccessExclusiveLock' and pid is distinct from pg_backend_pid()
        and exists (select from pg_trigger where tgrelid = t.oid and not tgisinternal)) as locked`

/** These tables are never empty. If one is, a restore with `--data-only` is still running. */
const filledTables = ['datastore_parts', 'events', 'migrations_core', 'required_versions']

const routeTables = ['gateway_routes', 'apis']

/**
 * Takes two round trips and some milliseconds.
 * @param onLock  whether a locked table is reported as a defect
 */
export async function inspect(
  db: AnyDatabase,
  needed: NeededMigrations,
  onLock: 'report' | 'wait' = 'report',
): Promise<Inspection> {
  const { hasLog, isRestoring, isAgreed, isReadOnly, tables, locked } = await queryOneRow(db, outlineQuery)
  const withDefect = (flaw: DatastoreDefect): Inspection => ({
    flaw,
    cluster: null,
    isWanted: isAgreed,
    fingerprint: '',
  })
  if (isRestoring) return withDefect({ kind: 'incomplete', detail: 'pg_restore is connected to it' })
  if (!hasLog) return withDefect({ kind: 'no-tables' })
  if (locked && onLock === 'report') return withDefect({ kind: 'locked', detail: `the table ${locked}` })
  const found = await queryOneRow(db, contentsQuery(tables, needed))
  return {
    flaw: defectOf(found),
    cluster: found.cluster,
    isWanted: isAgreed || found.hasRoutes,
    keyId: found.keyId,
    isReadOnly,
    fingerprint: found.fingerprint,
  }
}

/** Unlike `Inspection.isWanted`, it ignores a person's agreement. */
export async function hasRoutes(db: AnyDatabase): Promise<boolean> {
  const { hasLog, tables } = await queryOneRow(db, outlineQuery)
  return hasLog && (await queryOneRow(db, contentsQuery(tables, new Map()))).hasRoutes
}

function defectOf({ missing, empty, pending }: Contents): DatastoreDefect | undefined {
  if (missing) return { kind: 'incomplete', detail: `it lacks ${missing}` }
  if (empty) return { kind: 'incomplete', detail: `its table ${empty} is empty` }
  return pending ? { kind: 'outdated', detail: pending } : undefined
}

/** One statement, so that the fingerprint comes from the snapshot in which the datastore was intact. */
function contentsQuery(tables: readonly string[], needed: NeededMigrations): RawBuilder<Contents> {
  const exists = (table: string) => tables.includes(table)
  const hasRows = (table: string) => sql`exists (select from ${sql.table(table)})`
  const hasKeyring = exists('datastore_keyring')
  const empty = filledTables
    .filter(exists)
    .map((name) => sql`case when not ${hasRows(name)} then ${name} end`)
  const pending = [...needed].map(([table, names]) => {
    const executed = exists(table) ? sql`except select name from ${sql.table(table)}` : sql``
    return sql`(select min(name) from (select unnest(${names}::text[]) as name ${executed}) pending)`
  })
  return sql<Contents>`
    select ${exists('datastore_parts') ? missingPart : missingBasicPart} as missing,
      coalesce(${sql.join([...empty, sql`null`])}) as empty,
      coalesce(${sql.join([...pending, sql`null`])}) as pending,
      ${exists('cluster') ? sql`(select id from cluster)` : sql`null`} as cluster,
      ${sql.join([...routeTables.filter(exists).map(hasRows), sql`false`], sql` or `)} as "hasRoutes",
      ${sql.raw(hasKeyring ? `(select key_id from (${newestActivation}) newest)` : 'null')} as "keyId",
      ${currentFingerprint(hasKeyring)} as fingerprint`
}
