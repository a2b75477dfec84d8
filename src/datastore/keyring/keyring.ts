// Switches the keyring on, to another key, or off. All three are one transaction that rewrites the sealed
// (encrypted) columns, so a crash changes nothing. DESIGN.md has the invariants.
import { type Kysely, type RawBuilder, sql } from 'kysely'
import type { Actor } from '../../base/actor.ts'
import { silentLogger } from '../../base/logs/logger.ts'
import { type Committed, Database, type DatabaseOptions } from '../postgres/database.ts'
import {
  type Activation,
  keyringLock,
  newestActivation,
  noActivation,
  requireKey,
  type SealedColumns,
  Sealing,
} from '../postgres/sealing.ts'
import type { Tables } from '../postgres/tables.ts'
import { toCommitRejection } from '../rows/constraints.ts'
import { ActivationRefused } from './errors.ts'
import { countRows, findTables, type SealedTable } from './sealed-tables.ts'
import { lockTables, rewriteTable } from './table-rewrite.ts'

export interface ActivationRequest {
  /** Null switches the keyring off. */
  readonly keyId: string | null
  /** The columns that the nodes declare. Those that are sealed already stay sealed. */
  readonly columns: SealedColumns
  readonly actor: Actor
}

export interface ActivationProgress {
  readonly done: number
  readonly rows: number
}

type Trx = Kysely<Tables>

/** Bounds each statement, and the wait for open writes, during which new writes wait too. */
const statementLimitMs = 120_000

/** The actor recorded for automatic activations. */
const automaticActor = 'keyring'

/** The log is complete and has no entity, and no operator has activated a key or turned encryption off. */
const isUntouched = sql<boolean>`(exists (select from events where position = 0)
  and not exists (select from datastore_keyring join events on position = id
    where body::jsonb ->> 'actor' is distinct from ${automaticActor})
  and not exists (select from events where body::jsonb ->> 'entity' not in ('log', 'nodes')))`

/** In addition to `isUntouched`, the datastore has never had a key, and no node is running. */
const isNew = sql<boolean>`(not exists (select from datastore_keyring)
  and not exists (select from nodes
    where status <> 'left' and last_seen >= clock_timestamp() - make_interval(secs => ttl_on_failure))
  and ${isUntouched})`

/**
 * Returns the number of rows examined. If the key is already active, it seals any remaining plaintext values.
 * @throws {ActivationRefused} {NodesTooOld} {DatastoreAway} {DatastoreError}: nothing has
 *   changed
 * @throws {OutcomeUnknown}
 */
export function activateKey(
  options: DatabaseOptions,
  { keyId, columns, actor }: ActivationRequest,
  onProgress: (progress: ActivationProgress) => void = () => {},
): Promise<Committed<number>> {
  return withoutWriters(options, actor, async (trx, current, database) => {
    const tables = await findTables(trx, keyId === null ? [current.columns] : [current.columns, columns])
    return rewrite(
      trx,
      database,
      { previousId: current.key_id, keyId, tables, rewritten: tables },
      onProgress,
    )
  })
}

/**
 * Runs after the migrations. A new datastore activates the first key, so that no secret is ever stored in
 * plaintext. With an active key, the columns of a new plugin or version are sealed.
 * @param importedId  the key that was active for the rows of an import. It replaces the first key, which may
 *   be a retired one, even if a new node has already activated that.
 * @returns the id of the key that a new datastore has activated
 * @throws as `activateKey`
 */
export async function prepareKeyring(
  database: Database,
  columns: SealedColumns,
  importedId?: string,
): Promise<string | undefined> {
  const first = importedId ?? database.keyring.ids[0]
  if (first === undefined) return
  const keyToUse = async (db: Trx, { key_id, columns: sealed }: Activation) => {
    if (key_id === null) return (await isTrue(db, isNew)) ? first : undefined
    if (importedId && importedId !== key_id && (await isTrue(db, isUntouched))) return importedId
    return lackingTables(sealed, columns).length > 0 ? key_id : undefined
  }
  if ((await keyToUse(database.primary, (await database.sealing.read()).activation)) === undefined) return
  const { value } = await withoutWriters(
    database.options,
    automaticActor,
    async (trx, current, dedicated) => {
      // Another node may have been faster.
      const keyId = await keyToUse(trx, current)
      if (keyId === undefined) return
      const tables = await findTables(trx, [current.columns, columns])
      const lacking = lackingTables(current.columns, columns)
      const rewritten = tables.filter(({ name }) => keyId !== current.key_id || lacking.includes(name))
      await rewrite(trx, dedicated, { previousId: current.key_id, keyId, tables, rewritten })
      return current.key_id === null ? keyId : undefined
    },
  )
  return value
}

async function isTrue(db: Trx, condition: RawBuilder<boolean>): Promise<boolean> {
  return (await sql`select where ${condition}`.execute(db)).rows.length > 0
}

export interface KeyringState {
  readonly active: string | null
  /** The position of the last activation, or 0. */
  readonly position: number
  /**
   * For each previous key that events in the log still use: an upper bound for the position of the last such
   * event.
   */
  readonly neededUntil: ReadonlyMap<string, number>
}

export async function readKeyring({ primary }: Database): Promise<KeyringState> {
  const { rows } = await sql<Pick<Activation, 'id' | 'key_id'> & { until: number | null; oldest: number }>`
    select id, key_id, lead(id) over (order by id) - 1 as until, (select min(position) from events) as oldest
    from datastore_keyring order by id`.execute(primary)
  const { id: position, key_id: active } = rows.at(-1) ?? noActivation
  const needed = rows.flatMap(({ key_id, until, oldest }) =>
    key_id !== null && key_id !== active && until !== null && until >= oldest
      ? [[key_id, until] as const]
      : [],
  )
  return { active, position, neededUntil: new Map(needed) }
}

/** Returns the number of rows that an activation would examine. */
export async function countSealedRows(
  { primary, sealing }: Database,
  columns: SealedColumns,
): Promise<number> {
  return countRows(primary, await findTables(primary, [(await sealing.read()).activation.columns, columns]))
}

/**
 * Runs `work` while other writers are locked out. Uses a separate connection that bypasses the gate
 * (postgres/gate.ts), whose check at commit would be triggered by the activation itself.
 */
async function withoutWriters<T>(
  options: DatabaseOptions,
  actor: Actor,
  work: (trx: Trx, current: Activation, database: Database) => Promise<T>,
): Promise<Committed<T>> {
  const database = new Database({ ...options, poolSize: 1 }, { logger: silentLogger })
  database.waitForCapacity()
  const run = async (trx: Trx) => {
    await sql.raw(`select pg_advisory_xact_lock(${keyringLock})`).execute(trx)
    const [current = noActivation] = (await sql.raw<Activation>(newestActivation).execute(trx)).rows
    requireKey(database.keyring, current.key_id)
    return work(trx, current, database)
  }
  try {
    return await database.transaction(run, { actor, timeoutMs: statementLimitMs })
  } catch (error) {
    throw explain(toCommitRejection(error))
  } finally {
    await database.stop()
  }
}

interface Rewrite {
  readonly previousId: string | null
  readonly keyId: string | null
  /** All tables with sealed columns. */
  readonly tables: readonly SealedTable[]
  readonly rewritten: readonly SealedTable[]
}

async function rewrite(
  trx: Trx,
  { keyring }: Database,
  { previousId, keyId, tables, rewritten }: Rewrite,
  onProgress: (progress: ActivationProgress) => void = () => {},
): Promise<number> {
  const columns = Object.fromEntries(keyId === null ? [] : tables.map(({ name, kinds }) => [name, kinds]))
  const sealing = new Sealing(keyring, { id: 0, key_id: keyId, columns })
  await lockTables(trx, rewritten)
  const rows = await countRows(trx, rewritten)
  let done = 0
  onProgress({ done, rows })
  for (const table of rewritten) {
    for await (const count of rewriteTable(trx, table, keyring, sealing)) {
      done += count
      onProgress({ done, rows })
    }
  }
  const image = (key: string | null) => sql`${JSON.stringify({ key })}::jsonb`
  const event = sql`append_event('log', 'reset', ${image(previousId)}, ${image(keyId)}, 1)`
  await sql`insert into datastore_keyring values (${event}, ${keyId}, ${JSON.stringify(columns)}::jsonb)`.execute(
    trx,
  )
  return done
}

function lackingTables(sealed: SealedColumns, declared: SealedColumns): string[] {
  const lacks = (table: string, column: string, kind: string) =>
    ![kind, 'key'].includes(sealed[table]?.[column] ?? '')
  return Object.entries(declared)
    .filter(([table, kinds]) => Object.entries(kinds).some(([column, kind]) => lacks(table, column, kind)))
    .map(([table]) => table)
}

const insufficientPrivilege = '42501'

function explain(error: unknown): unknown {
  if ((error as { sqlState?: string }).sqlState !== insufficientPrivilege) return error
  return new ActivationRefused(
    'only the owner of the tables can activate a key',
    'connect as the postgres.user that runs the migrations',
    error,
  )
}
