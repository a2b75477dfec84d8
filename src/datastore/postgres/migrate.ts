// Migrates the schema: first the core's migrations, then each plugin's. Every module has its own record
// table. Any node can migrate, but only one at a time.

import { CompiledQuery, sql } from 'kysely'
import type { Migration } from 'kysely/migration'
import { isSilent, readOlderNodes } from '../../../migrations/gateway/older-nodes.ts'
import {
  coreMigrations,
  datastoreMigrations,
  gatewayMigrations,
  oldestVersion,
  retiredMigrations,
} from '../../../migrations/migrations.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf, describeError } from '../../base/errors.ts'
import { packageVersion } from '../../base/os/version.ts'
import { isOlderVersion } from '../../base/version-order.ts'
import { DatastoreTooNew, MigrationFailed, OlderNodesRegistered, PostgresTooOld } from './errors.ts'
import type { Inspection } from './gate.ts'
import { inspect, type NeededMigrations } from './inspection.ts'
import {
  type AnyDatabase,
  exclusively,
  queryOneRow,
  type WaitOptions,
  whenUnlocked,
} from './migration-session.ts'
import { recordParts } from './parts.ts'
import { remedyFor } from './remedy.ts'

/** Recorded in `migrations_<name>`. */
export interface MigrationModule {
  /** `core` or the name of a plugin. */
  readonly name: string
  /** Executed in the order of their names. */
  readonly migrations: Readonly<Record<string, Migration>>
}

export const coreModule: MigrationModule = Object.freeze({ name: 'core', migrations: coreMigrations })

/** In order of execution. */
export const ownModules: readonly MigrationModule[] = Object.freeze([
  coreModule,
  Object.freeze({ name: 'core-datastore', migrations: datastoreMigrations }),
  Object.freeze({ name: 'core-gateway', migrations: { ...gatewayMigrations, ...retiredMigrations } }),
])

/** Callbacks to report progress. */
export interface MigrationReport {
  /** Called before a module with pending migrations. */
  migrating?(module: string): void
  /** Called after the migration was committed. */
  migrated?(module: string, migration: string): void
  /** Called while a session, e.g. `4711 (pg_dump)`, blocks a table that must change. */
  blocked?(session: string): void
  /** Called while a session, e.g. `4712 (troop)`, holds the lock for migrations. */
  locked?(session: string): void
}

export interface ExecutedMigration {
  readonly module: string
  readonly migration: string
}

/** Result of `migrations list`. */
export interface ModuleMigrations {
  readonly module: string
  /** In order of execution; `at` is an ISO 8601 time. */
  readonly executed: readonly { readonly name: string; readonly at: string }[]
  /** In order. */
  readonly pending: readonly string[]
}

/** Older versions created this table. */
const lockTable = 'migration_lock'
const recordTablePrefix = 'migrations_'

/**
 * The record `requires-<version>` is not a migration, but keeps older nodes away
 * (migrations/gateway/0002_required_versions.ts). All other unknown ones only extend the schema, so adjacent
 * versions can run side by side.
 */
const requirementPrefix = 'requires-'

const insufficientPrivilege = '42501'

/** A NOTIFY channel has 63 bytes at most, and is named `troop_<schema>`. */
const schemaBytesMax = 57

/** Prefix of SQL comments on Troop's tables and functions, which a reset drops. */
const commentPrefix = 'troop: '

export interface ServerFacts {
  /** Null if no schema of the search path exists. */
  readonly schema: string | null
  /**
   * The encoding of the database, if it cannot store all characters. `SQL_ASCII` stores all bytes as they
   * come.
   */
  readonly narrowEncoding: string | null
}

/**
 * @throws {PostgresTooOld}
 * @throws connection errors, with a hint that names the setting
 */
export async function requirePostgres15(db: AnyDatabase): Promise<ServerFacts> {
  const found = await queryOneRow<ServerFacts & { number: string; version: string }>(
    db,
    sql`select current_setting('server_version_num') as number, current_setting('server_version') as version,
      current_schema() as schema, nullif(nullif(getdatabaseencoding(), 'UTF8'), 'SQL_ASCII') as "narrowEncoding"`,
  ).catch((error) => {
    throw Object.assign(error, { hint: remedyFor(error) })
  })
  if (Number(found.number) < 150_000) throw new PostgresTooOld(found.version)
  return found
}

/**
 * Takes no lock, and needs two round trips.
 * @throws {DatastoreTooNew} if the datastore requires a newer version
 */
export async function hasPendingMigrations(
  db: AnyDatabase,
  modules: readonly MigrationModule[],
): Promise<boolean> {
  return (await findPending(db, modules)).length > 0
}

/**
 * Executes pending migrations in the given order, each module in one transaction, and stops after a failure.
 * Each transaction ends with a `reset` event, so that running nodes perform a full reload. Nodes that migrate
 * at the same time may alternate between modules.
 *
 * @param db       must not have a client-side statement timeout
 * @param modules  the core first, since plugins refer to its tables
 * @param signal   cancels the wait for another node; running migrations are completed
 * @returns executed migrations in order
 * @throws {DatastoreTooNew} before any migration, if the datastore requires a newer version
 * @throws {OlderNodesRegistered} before any migration
 * @throws {MigrationFailed}
 * @throws {WaitInterrupted} if the signal aborts before the last module
 */
export async function migrateUp(
  db: AnyDatabase,
  modules: readonly MigrationModule[],
  clock: Clock,
  report: MigrationReport = {},
  signal?: AbortSignal,
): Promise<ExecutedMigration[]> {
  const wait = waitOptions(clock, report, signal)
  const executed: ExecutedMigration[] = []
  for (;;) {
    const [done, ...remaining] = await exclusively(db, wait, async (trx) => {
      const comparisons = await findPending(trx, modules)
      const [first] = comparisons
      if (!first) return []
      const otherOwner = await findOtherOwner(trx)
      await requireSchema(trx, otherOwner)
      report.migrating?.(first.module.name)
      const migrate = async () => {
        // Only a new database has pending core migrations, and it has no nodes yet.
        if (first.module.name !== coreModule.name) await refuseOlderNodes(trx)
        await runModule(trx, first)
      }
      await whenUnlocked(trx, wait, migrate).catch((error) => {
        throw otherOwner && isDenied(error) ? ownerNeeded(otherOwner, error.cause) : error
      })
      return comparisons
    })
    if (!done) return executed
    for (const migration of done.pending) {
      executed.push({ module: done.module.name, migration })
      report.migrated?.(done.module.name, migration)
    }
    if (remaining.length === 0) return executed
  }
}

/**
 * Inspects the datastore while no other node migrates it. Waits as `migrateUp` does.
 * @throws {MigrationFailed} {WaitInterrupted}
 */
export function inspectBeforeMigrating(
  db: AnyDatabase,
  modules: readonly MigrationModule[],
  clock: Clock,
  report: MigrationReport,
  signal?: AbortSignal,
): Promise<Inspection> {
  const wait = waitOptions(clock, report, signal)
  const needed = neededMigrations(modules)
  return exclusively(db, wait, (trx) => whenUnlocked(trx, wait, () => inspect(trx, needed, 'wait')))
}

export function neededMigrations(modules: readonly MigrationModule[]): NeededMigrations {
  return new Map(modules.map((module) => [recordTable(module), Object.keys(module.migrations)]))
}

function waitOptions(clock: Clock, report: MigrationReport, signal?: AbortSignal): WaitOptions {
  return {
    clock,
    signal,
    onBlocked: (session) => report.blocked?.(session),
    onLocked: (session) => report.locked?.(session),
  }
}

/**
 * Returns the modules that have pending migrations.
 * @throws {DatastoreTooNew}
 */
async function findPending(db: AnyDatabase, modules: readonly MigrationModule[]): Promise<Comparison[]> {
  const compared = await compare(db, modules)
  requireVersion(compared.flatMap(({ unknown }) => unknown))
  return compared.filter(({ pending }) => pending.length > 0)
}

/** Returns the records that `requireVersion` takes. */
export async function readRequirements(db: AnyDatabase): Promise<string[]> {
  const names = (await readRecords(db, ['migrations_core'])).map(({ name }) => name)
  return names.filter((name) => name.startsWith(requirementPrefix))
}

/** @throws {DatastoreTooNew} */
export function requireVersion(records: readonly string[]): void {
  const ownVersion = packageVersion()
  for (const record of records) {
    if (!record.startsWith(requirementPrefix)) continue
    const required = record.slice(requirementPrefix.length)
    if (isOlderVersion(ownVersion, required)) throw new DatastoreTooNew(required, ownVersion)
  }
}

/**
 * @param stopping  the name of a node that is about to leave
 * @throws {OlderNodesRegistered}
 */
export async function refuseOlderNodes(db: AnyDatabase, stopping?: string): Promise<void> {
  const older = (await readOlderNodes(db, oldestVersion)).filter(({ name }) => name !== stopping)
  if (older.length > 0) throw new OlderNodesRegistered(oldestVersion, older)
}

/** Has the effect of `troop cluster force-leave`. A node that has written a heartbeat meanwhile stays. */
export async function removeSilentNodes(db: AnyDatabase, names: readonly string[]): Promise<void> {
  await sql`update nodes set status = 'left', forced_at = clock_timestamp()
    where name = any(${names}) and status <> 'left' and ${isSilent}`.execute(db)
}

interface OtherOwner {
  readonly owner: string
  readonly user: string
}

/** Returns undefined if the tables do not exist yet, or if the user has the rights of their owner. */
async function findOtherOwner(db: AnyDatabase): Promise<OtherOwner | undefined> {
  const query = sql<OtherOwner>`
    select relowner::regrole::text as owner, quote_ident(current_user) as user from pg_class
    where oid = to_regclass(${recordTable(coreModule)}) and not pg_has_role(relowner, 'usage')`
  return (await query.execute(db)).rows[0]
}

function ownerNeeded({ owner, user }: OtherOwner, cause?: unknown): MigrationFailed {
  return new MigrationFailed(`migrations are pending, but the user ${user} does not own the tables`, {
    cause,
    hint: `run "troop migrations up" as their owner, the Postgres user ${owner} (docs/reference/postgres.md)`,
  })
}

function isDenied(error: unknown): boolean {
  return error instanceof Error && (codeOf(error) === insufficientPrivilege || isDenied(error.cause))
}

/** @throws {MigrationFailed} if the schema cannot hold the tables, with a hint */
async function requireSchema(db: AnyDatabase, otherOwner: OtherOwner | undefined): Promise<void> {
  const found = await queryOneRow<
    { name: string | null; bytes: number; mayCreate: boolean } & Record<string, string>
  >(
    db,
    sql`select current_schema() as name, octet_length(current_schema()) as bytes,
      has_schema_privilege(current_schema(), 'create') as "mayCreate", current_setting('search_path') as path,
      quote_ident(current_schema()) as schema, quote_ident(current_database()) as database, quote_ident(current_user) as user`,
  )
  const { name, bytes, mayCreate, path, schema, database, user } = found
  if (name === null) {
    const hint = `create one of them, or run: alter role ${user} set search_path = <schema>`
    throw new MigrationFailed(`none of the schemas in search_path (${path}) exist`, { hint })
  }
  if (bytes > schemaBytesMax) {
    const hint = 'create a schema with a shorter name and add it to search_path'
    throw new MigrationFailed(
      `schema name ${name} is ${bytes} bytes long, but the limit is ${schemaBytesMax}`,
      {
        hint,
      },
    )
  }
  if (!mayCreate) {
    if (otherOwner) throw ownerNeeded(otherOwner)
    const hint = `alter database ${database} owner to ${user}, or: grant create on schema ${schema} to ${user}`
    throw new MigrationFailed(`the user ${user} is not allowed to create tables in the schema ${name}`, {
      hint,
    })
  }
}

/** Lists executed and pending migrations, including those of modules that are not installed any more. */
export async function listMigrations(
  db: AnyDatabase,
  modules: readonly MigrationModule[],
): Promise<ModuleMigrations[]> {
  const known = modules.map(recordTable)
  const others = (await recordTables(db)).filter((table) => !known.includes(table))
  const all = [...modules, ...others.map((table) => ({ name: moduleOf(table), migrations: {} }))]
  const compared = await compare(db, all)
  return compared.map(({ module, executed, pending }) => ({
    module: module.name,
    executed: executed.filter(({ name }) => !name.startsWith(requirementPrefix)),
    pending,
  }))
}

/**
 * Drops everything created by migrations, in one transaction, and keeps all other objects of the schema.
 * @throws {MigrationFailed} if another object, e.g. a view, depends on one of Troop's, or if a restore has
 *   omitted the comments that mark them; nothing is dropped then
 */
export async function resetDatabase(
  db: AnyDatabase,
  clock: Clock,
  report: Pick<MigrationReport, 'blocked' | 'locked'> = {},
): Promise<void> {
  const wait = waitOptions(clock, report)
  await exclusively(db, wait, async (trx) => {
    try {
      await whenUnlocked(trx, wait, () => dropOurs(trx))
    } catch (cause) {
      if (cause instanceof MigrationFailed) throw cause
      const detail = detailOf(cause)
      throw new MigrationFailed(`could not reset the database${detail ? `: ${detail}` : ''}`, { cause })
    }
  })
}

interface Comparison {
  readonly module: MigrationModule
  readonly executed: { name: string; at: string }[]
  readonly pending: string[]
  /** Executed migrations that this version does not have. */
  readonly unknown: string[]
}

async function compare(db: AnyDatabase, modules: readonly MigrationModule[]): Promise<Comparison[]> {
  const existing = await recordTables(db)
  const records = await readRecords(
    db,
    modules.map(recordTable).filter((table) => existing.includes(table)),
  )
  return modules.map((module) => {
    const executed = records
      .filter(({ table }) => table === recordTable(module))
      .map(({ name, at }) => ({ name, at }))
    const names = executed.map(({ name }) => name)
    const known = Object.keys(module.migrations).sort()
    return {
      module,
      executed,
      pending: known.filter((name) => !names.includes(name)),
      unknown: names.filter((name) => !known.includes(name)),
    }
  })
}

interface MigrationRecord {
  readonly table: string
  readonly name: string
  readonly at: string
}

async function readRecords(db: AnyDatabase, tables: readonly string[]): Promise<MigrationRecord[]> {
  if (tables.length === 0) return []
  const selects = tables.map(
    (table) => sql`select ${table}::text as table, name, timestamp as at from ${sql.table(table)}`,
  )
  const query = sql<MigrationRecord>`${sql.join(selects, sql` union all `)} order by at, name`
  return (await query.execute(db)).rows
}

/**
 * Executes the pending migrations of a module. Kysely's migrator cannot add the last steps to its
 * transaction, and rejects records of newer versions.
 */
async function runModule(trx: AnyDatabase, { module, pending }: Comparison): Promise<void> {
  const record = sql.table(recordTable(module))
  let what = `migrating ${module.name}`
  try {
    const before = (await listObjects(trx)).map(({ identity }) => identity)
    // The table of kysely's migrator, which older versions use.
    await sql`create table if not exists ${record}
      (name varchar(255) primary key, timestamp varchar(255) not null)`.execute(trx)
    for (const name of pending) {
      what = `the migration ${name} of ${module.name}`
      await module.migrations[name]?.up(trx)
      await sql`insert into ${record} values
        (${name}, to_char(clock_timestamp() at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'))`.execute(
        trx,
      )
    }
    await addComments(trx, module, before)
    await recordParts(trx)
    // Deferred constraints fail here instead of at the commit, so that the error names the migration.
    await sql`select append_event('log', 'reset', null, null, 1); set constraints all immediate`.execute(trx)
  } catch (cause) {
    throw new MigrationFailed(`${what} failed: ${describeError(cause)}`, {
      cause,
      hint: `nothing in ${module.name} was changed; migrations that ran before it remain applied`,
    })
  }
}

interface DatabaseObject {
  readonly kind: 'view' | 'table' | 'routine' | 'type'
  /** Quoted; routines include their argument types. */
  readonly identity: string
  readonly comment: string | null
}

/** Returns all tables, views, routines and types in the schema. */
async function listObjects(db: AnyDatabase): Promise<DatabaseObject[]> {
  const query = sql<DatabaseObject>`
    select case c.relkind when 'v' then 'view' else 'table' end as kind, c.oid::regclass::text as identity,
      obj_description(c.oid, 'pg_class') as comment
    from pg_class c where c.relnamespace = quote_ident(current_schema())::regnamespace and c.relkind in ('r', 'p', 'v')
    union all
    select 'routine', p.oid::regprocedure::text, obj_description(p.oid, 'pg_proc')
    from pg_proc p where p.pronamespace = quote_ident(current_schema())::regnamespace
    union all
    select 'type', t.oid::regtype::text, obj_description(t.oid, 'pg_type')
    from pg_type t where t.typnamespace = quote_ident(current_schema())::regnamespace and t.typtype in ('e', 'd')`
  return (await query.execute(db)).rows
}

async function addComments(
  db: AnyDatabase,
  module: MigrationModule,
  before: readonly string[],
): Promise<void> {
  for (const { kind, identity } of await listObjects(db)) {
    if (before.includes(identity)) continue
    await raw(db, `comment on ${kind} ${identity} is '${commentPrefix}${module.name}'`)
  }
}

async function dropOurs(db: AnyDatabase): Promise<void> {
  const found = await listObjects(db)
  const [core] = await compare(db, [coreModule])
  if (core?.executed.length && !found.some(({ comment }) => comment === commentPrefix + coreModule.name)) {
    throw new MigrationFailed(
      "nothing was dropped: the comments that identify troop's tables are missing, which happens after pg_dump --no-comments",
      {
        hint: 'drop the tables yourself, or drop the schema if it contains no other tables: drop schema public cascade; create schema public',
      },
    )
  }
  const records = [lockTable, ...(await recordTables(db))]
  const ours = found.filter(
    ({ kind, identity, comment }) =>
      comment?.startsWith(commentPrefix) || (kind === 'table' && records.includes(identity)),
  )
  // One statement per kind, so that dependencies between tables do not matter.
  for (const kind of ['view', 'table', 'routine', 'type'] as const) {
    const identities = ours.filter((object) => object.kind === kind).map(({ identity }) => identity)
    if (identities.length > 0) await raw(db, `drop ${kind} ${identities.join(', ')}`)
  }
}

/** Finds Postgres' DETAIL in the chain of causes. It names the dependent object. */
function detailOf(error: unknown): string | undefined {
  const { detail, cause } = (error ?? {}) as { detail?: string; cause?: unknown }
  return detail ?? (cause === undefined ? undefined : detailOf(cause))
}

function recordTable({ name }: MigrationModule): string {
  return recordTablePrefix + name.replaceAll('-', '_')
}

/** Module names contain no `_`. */
export function moduleOf(table: string): string {
  return table.slice(recordTablePrefix.length).replaceAll('_', '-')
}

/** Finds record tables by their prefix and kysely's two columns. */
async function recordTables(db: AnyDatabase): Promise<string[]> {
  const query = sql<{ name: string }>`
    select table_name as name from information_schema.columns
    where table_schema = current_schema() and starts_with(table_name, ${recordTablePrefix})
    group by table_name having array_agg(column_name::text order by ordinal_position) = '{name,timestamp}'
    order by table_name`
  return (await query.execute(db)).rows.map(({ name }) => name)
}

/** Executes statements whose identifiers were quoted by Postgres. */
async function raw(db: AnyDatabase, text: string): Promise<void> {
  await db.executeQuery(CompiledQuery.raw(text))
}
