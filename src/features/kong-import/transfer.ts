// Writes Kong's entities into the gateway, in one transaction. DESIGN.md has the invariants.

import { isDeepStrictEqual } from 'node:util'
import { type Kysely, sql } from 'kysely'
import type { Row } from '../../base/json.ts'
import { readVaultFolder } from '../../base/os/vault-folder.ts'
import type { Committed, Database } from '../../datastore/postgres/database.ts'
import { WaitInterrupted } from '../../datastore/postgres/errors.ts'
import { queryOneRow } from '../../datastore/postgres/migration-session.ts'
import type { Sealing } from '../../datastore/postgres/sealing.ts'
import { setConfig } from '../../datastore/postgres/session-settings.ts'
import type { Tables } from '../../datastore/postgres/tables.ts'
import { toCommitRejection, toViolation } from '../../datastore/rows/constraints.ts'
import { AlreadyExists, DoesNotExist } from '../../datastore/rows/errors.ts'
import { insertRows } from '../../datastore/rows/row-changes.ts'
import { GatewayModel } from '../../model/model.ts'
import type { Entity } from '../../model/schema.ts'
import { tableOf } from '../../model/stored.ts'
import type { SystemServices } from '../../node/host/datastore.ts'
import { pluginTypes } from '../../node/host/plugins.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import type { Config } from '../../settings/config.ts'
import { GatewayNotEmpty, ImportRefused } from './errors.ts'
import {
  gatewayDigest,
  gatewayTableNames,
  type ImportRecord,
  readRecord,
  replaceRecord,
} from './import-record.ts'
import { kongDigest } from './kong-changes.ts'
import { type Finding, type Inventory, KongReader, type ReaderOptions } from './kong-reader.ts'
import { type KongSnapshot, type KongSource, readLimitMs, withKongSnapshot } from './kong-snapshot.ts'
import { RuntimeWarnings, type RuntimeWarningsOptions } from './runtime-warnings.ts'
import { planTables } from './table-plan.ts'

export interface Transfer {
  readonly source: KongSource
  readonly plugins: readonly Plugin[]
  readonly config: RuntimeWarningsOptions['config'] & Partial<Pick<Config, 'stream_listen'>>
  readonly services: SystemServices
  /** Called with a line for each step. */
  readonly report: (line: string) => void
  readonly onFinding: (finding: Finding) => void
  /**
   * Which of the gateway's entities may be deleted: all of them, or those of this earlier import if they are
   * unchanged. Default: none.
   */
  readonly replaces?: 'all' | ImportRecord | undefined
  readonly signal?: AbortSignal | undefined
}

/** The commit appends all rows to the log, which takes minutes for millions of them. */
const statementLimitMs = 30 * 60_000

/** The lock is polled, so that a waiting node can be stopped and does not occupy a pooler connection. */
const pollMs = 250

/**
 * Larger tables get an ANALYZE. Without statistics, Postgres scans an entire table for one consumer's
 * credentials. The statistics of a small table would favor sequential scans after it has grown.
 */
const analyzedRowsMin = 1000

const settings = {
  'troop.bulk': 'on',
  // See `fillsTables` in datastore/rows/postgres-store.ts.
  enable_seqscan: 'off',
  jit: 'off',
  // The transaction is idle while Kong's server is read. A paused process must not keep the lock for longer.
  idle_in_transaction_session_timeout: readLimitMs,
}

/** Selects a string that two sessions share only if they are in the same database. */
const databaseIdentityQuery = sql<{ place: string }>`
  select current_database() || '@' || extract(epoch from pg_postmaster_start_time()) as place`

/**
 * The dry run: reads and checks Kong's entities.
 * @throws {KongNotFound} {KongUnreadable}
 */
export function readKong(transfer: Transfer): Promise<Inventory> {
  return withKong(transfer, (snapshot, options) => new KongReader(snapshot, options).read())
}

/**
 * Imports all entities, after any other import has ended. The migrations must have run.
 * @throws {GatewayNotEmpty} {ImportRefused} {KongNotFound} {KongUnreadable} {NodesTooOld} {WaitInterrupted}
 * @throws {OutcomeUnknown} the only error after which the rows may be there
 */
export async function transferKong(database: Database, transfer: Transfer): Promise<Committed<Inventory>> {
  const { report, services, signal } = transfer
  const options = { actor: 'troop config import-kong', timeoutMs: statementLimitMs, seals: true }
  const attempt = async (trx: Kysely<Tables>, sealing: Sealing) =>
    (await tryLock(trx)) ? importAll(trx, sealing, transfer) : undefined
  // Fails early if the active key is missing. A node checks that before each statement, but a CLI command
  // does not.
  await database.sealing.read()
  for (let isFirst = true; !signal?.aborted; isFirst = false) {
    const { value, ...committed } = await database.transaction(attempt, options).catch((error) => {
      throw toCommitRejection(error)
    })
    if (value) return { value, ...committed }
    if (isFirst) report("Waiting for another process that is importing Kong's tables")
    await services.clock.sleep(pollMs, signal)
  }
  throw new WaitInterrupted('the import from Kong')
}

/** @throws {ImportRefused} if the inventory has errors */
export function requireNoErrors({ errors }: Inventory): void {
  if (errors === 0) return
  throw new ImportRefused(
    `nothing was imported from Kong, because of ${errors === 1 ? '1 error' : `${errors} errors`}`,
    'change or delete these entities in Kong, or install the missing plugins, and try again',
  )
}

async function tryLock(trx: Kysely<Tables>): Promise<boolean> {
  const key = sql`hashtextextended('troop import:' || current_schema(), 0)`
  return (await queryOneRow(trx, sql<{ got: boolean }>`select pg_try_advisory_xact_lock(${key}) as got`)).got
}

async function withKong<T>(
  { source, plugins, config, services, report, onFinding }: Transfer,
  use: (snapshot: KongSnapshot, options: ReaderOptions) => Promise<T>,
): Promise<T> {
  const streamListeners = config.stream_listen ?? []
  const model = new GatewayModel({ plugins: pluginTypes(plugins), streamListeners, ...services })
  const files =
    config.vault_fs_prefix === undefined ? undefined : await readVaultFolder(config.vault_fs_prefix)
  const runtimeWarnings = new RuntimeWarnings({ plugins, config, clock: services.clock }, files)
  const luaPlugins = new Set(plugins.filter(({ isLua }) => isLua).map(({ name }) => name))
  return withKongSnapshot(source, (snapshot) => {
    report(`Reading Kong's tables in the schema ${snapshot.schema}`)
    return use(snapshot, { model, runtimeWarnings, luaPlugins, onFinding })
  })
}

async function importAll(trx: Kysely<Tables>, sealing: Sealing, transfer: Transfer): Promise<Inventory> {
  const { plugins, signal } = transfer
  await sql.raw(setConfig(settings, 'transaction')).execute(trx)
  await lockAndClearTables(trx, transfer)
  const take: ReaderOptions['take'] = (entity, rows) => {
    if (signal?.aborted) throw new WaitInterrupted('the import from Kong')
    return insert(trx, sealing, entity, rows)
  }
  return withKong(transfer, async (snapshot, options) => {
    const inventory = await new KongReader(snapshot, { ...options, take }).read()
    requireNoErrors(inventory)
    for (const entity of options.model.entities.values())
      if ((inventory.counts.get(entity.name) ?? 0) >= analyzedRowsMin)
        await sql`analyze ${sql.table(tableOf(entity).name)}`.execute(trx)
    const [source] = await snapshot.query(databaseIdentityQuery)
    await replaceRecord(trx, {
      schema:
        source?.place === (await queryOneRow(trx, databaseIdentityQuery)).place ? snapshot.schema : null,
      kong: await kongDigest(snapshot, planTables(options.model.entities.values(), await snapshot.tables())),
      own: await gatewayDigest(trx, plugins),
    })
    return inventory
  })
}

/**
 * Locks the gateway's tables, and either empties them or checks that they are empty. Other writers wait until
 * the import ends, so that the import record does not count their rows as imported.
 */
async function lockAndClearTables(trx: Kysely<Tables>, { plugins, replaces }: Transfer): Promise<void> {
  const tables = gatewayTableNames(plugins)
  // An import that is bound to fail must not hold up the writes of a gateway in use.
  if (replaces === undefined) await requireEmpty(trx, tables)
  await sql`lock table ${sql.join(tables.map(sql.table))} in exclusive mode`.execute(trx)
  if (replaces === undefined) return requireEmpty(trx, tables)
  if (replaces !== 'all' && !(await isAsImported(trx, replaces, plugins)))
    throw new GatewayNotEmpty('its tables')
  for (const name of tables.toReversed()) await sql`delete from ${sql.table(name)}`.execute(trx)
}

async function isAsImported(
  trx: Kysely<Tables>,
  record: ImportRecord,
  plugins: readonly Plugin[],
): Promise<boolean> {
  return (
    isDeepStrictEqual(await readRecord(trx), record) && (await gatewayDigest(trx, plugins)) === record.own
  )
}

async function requireEmpty(trx: Kysely<Tables>, tables: readonly string[]): Promise<void> {
  const probes = tables.map((name) => sql`(select ${sql.lit(name)} from ${sql.table(name)} limit 1)`)
  const { used } = await queryOneRow(
    trx,
    sql<{ used: string | null }>`select coalesce(${sql.join(probes)}) as used`,
  )
  if (used !== null) throw new GatewayNotEmpty(used.replace(/^gateway_/, ''))
}

async function insert(
  trx: Kysely<Tables>,
  sealing: Sealing,
  entity: Entity,
  rows: readonly Row[],
): Promise<void> {
  const table = tableOf(entity)
  const sealed = rows.map((row) => sealing.seal(table.name, row))
  const records = sql`jsonb_populate_recordset(null::${sql.table(table.name)}, ${JSON.stringify(sealed)}::jsonb)`
  try {
    await insertRows(table, records).execute(trx)
  } catch (error) {
    throw toImportError(toViolation(error, table, sealed, sealing), entity, rows)
  }
}

/** Identifies the row by its id, since the value that is not unique may be a secret. */
function toImportError(error: unknown, entity: Entity, rows: readonly Row[]): unknown {
  const rejection = (reason: string) =>
    new ImportRefused(
      `nothing was imported from Kong, because ${reason}`,
      'delete the entity in Kong, and try again',
    )
  if (error instanceof DoesNotExist)
    return rejection(`the ${error.attribute} of an entity of ${entity.name} ${error.message}`)
  if (!(error instanceof AlreadyExists)) return error
  const columns = Object.keys(error.values)
  const row = rows.find((row) => columns.every((column) => row[column] === error.values[column]))
  return rejection(`${entity.name} ${row?.id} has the same ${columns.join(', ')} as another entity`)
}
