// Runs schema changes in one transaction at a time, without blocking the queries of running nodes.
import { type Kysely, type RawBuilder, sql } from 'kysely'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { DatastoreError, MigrationBlocked, WaitInterrupted } from './errors.ts'
import { setConfig } from './session-settings.ts'

// biome-ignore lint/suspicious/noExplicitAny: whatever tables the caller's kysely knows, none are used here
export type AnyDatabase = Kysely<any>

export interface WaitOptions {
  readonly clock: Clock
  /** Called once per session that blocks a table, e.g. `4711 (pg_dump)`. */
  readonly onBlocked?: ((session: string) => void) | undefined
  /** Called once per session that holds the lock for migrations. */
  readonly onLocked?: ((session: string) => void) | undefined
  /** Cancels the wait. A running change is completed. */
  readonly signal?: AbortSignal | undefined
}

/** Backups take minutes. A longer wait means a stuck session. */
const waitMs = 30 * 60_000
const pollMs = 200

/**
 * While a session waits for an exclusive lock, all later queries on the table queue behind it. So each
 * attempt is shorter than a node's query timeout, and a pause lets the queries pass.
 */
const lockTimeoutMs = 1000
const pauseMs = 4000

/** lock_not_available and deadlock_detected: nothing changed, and a retry can succeed. */
const blockedStates = ['55P03', '40P01']

/** The prefix that identifies the index build statements of log-indexes.ts. */
export const indexBuildMarker = '/* troop: index of the log */'

/** Schema changes may take long. */
const settings = { statement_timeout: 0, lock_timeout: lockTimeoutMs }

const key = sql`hashtextextended(concat('troop:migrations:', current_schema()), 0)`

/**
 * Runs `act` in a transaction with the lock that excludes other migrating nodes. Lock and settings end with
 * the transaction, since a pooler may give the session to another client then. The lock is polled, so that a
 * waiting node occupies no connection of a pooler, and no timeout interrupts it.
 */
export async function exclusively<T>(
  db: AnyDatabase,
  { clock, signal, onLocked }: WaitOptions,
  act: (trx: AnyDatabase) => Promise<T>,
): Promise<T> {
  const deadline = clock.monotonic() + waitMs
  let reported: string | undefined
  for (;;) {
    if (signal?.aborted) throw new WaitInterrupted("another node's migrations")
    const done = await tryExclusively(db, act)
    if (done) return done.value
    if (clock.monotonic() > deadline) {
      throw new MigrationBlocked(
        `another node has been migrating the database for more than ${waitMs / 60_000} minutes`,
        { hint: 'see pg_locks and pg_stat_activity for the session that holds the advisory lock' },
      )
    }
    const holder = (await lockHolder(db)) ?? reported
    if (holder && holder !== reported) onLocked?.(holder)
    reported = holder
    await clock.sleep(pollMs, signal)
  }
}

/** Returns undefined if another session has the lock. The log requires READ COMMITTED. */
export function tryExclusively<T>(
  db: AnyDatabase,
  act: (trx: AnyDatabase) => Promise<T>,
): Promise<{ value: T } | undefined> {
  const transaction = db.transaction().setIsolationLevel('read committed')
  return transaction.execute(async (trx) => {
    const { got } = await queryOneRow<{ got: boolean }>(
      trx,
      sql`select pg_try_advisory_xact_lock(${key}) as got`,
    )
    if (!got) return undefined
    await sql.raw(setConfig(settings, 'transaction')).execute(trx)
    return { value: await act(trx) }
  })
}

/** A display name for the session in row `a` of pg_stat_activity. */
const sessionName = sql`a.pid || coalesce(' (' || nullif(a.application_name, '') || ')', '')`

/** pg_locks shows the key of an advisory lock in two halves. */
async function lockHolder(db: AnyDatabase): Promise<string | undefined> {
  const query = sql<{ name: string }>`
    select ${sessionName} as name
    from pg_locks l join pg_stat_activity a on a.pid = l.pid and a.datname = current_database()
    where l.granted and l.locktype = 'advisory' and (l.classid::bigint << 32 | l.objid::bigint) = ${key}`
  return (await query.execute(db)).rows[0]?.name
}

/**
 * Runs `change`, and undoes and retries it while other sessions hold its locks. The lock for migrations stays
 * meanwhile, so that other nodes do not fill the pauses with attempts of their own.
 *
 * @param trx  from `exclusively`
 * @throws {MigrationBlocked} with the blocking session, after `waitMs`
 */
export async function whenUnlocked<T>(
  trx: AnyDatabase,
  { clock, signal, onBlocked }: WaitOptions,
  change: () => Promise<T>,
): Promise<T> {
  // The pauses are idle time of the transaction, and a migration may compute between its statements.
  const idleTimeout = setConfig({ idle_in_transaction_session_timeout: waitMs }, 'transaction')
  await sql.raw(`${idleTimeout}; savepoint attempt`).execute(trx)
  const deadline = clock.monotonic() + waitMs
  let reported: string | undefined
  for (;;) {
    try {
      return await change()
    } catch (error) {
      if (!isBlocked(error)) throw error
      // Within a transaction, pg_stat_activity stays as it was first read.
      await sql`rollback to savepoint attempt; select pg_stat_clear_snapshot()`.execute(trx)
      if (await cancelBuild(trx)) continue
      const blocker = await oldestUser(trx)
      if (clock.monotonic() > deadline) {
        throw new MigrationBlocked(
          `session ${blocker} has held locks on troop's tables for more than ${waitMs / 60_000} minutes`,
          {
            cause: error,
            hint: `terminate that session, e.g. with pg_terminate_backend(${Number.parseInt(blocker, 10)})`,
          },
        )
      }
      if (blocker !== reported) onBlocked?.(blocker)
      reported = blocker
      await clock.sleep(pauseMs, signal)
      if (signal?.aborted)
        throw new WaitInterrupted(`session ${blocker}, which holds locks on troop's tables`)
    }
  }
}

/**
 * Cancels the build of an index of the log, and returns true if there was one. The build can wait for this
 * transaction while it holds the table, so neither would ever end. A node builds the index again later.
 */
async function cancelBuild(trx: AnyDatabase): Promise<boolean> {
  const query = sql`
    select pg_cancel_backend(pid) from pg_stat_activity
    where datname = current_database() and usename = current_user and starts_with(query, ${indexBuildMarker})
      and pid in (select pid from pg_locks where relation = to_regclass('events'))`
  return (await query.execute(trx)).rows.length > 0
}

function isBlocked(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  const state = error instanceof DatastoreError ? error.sqlState : codeOf(error)
  return blockedStates.includes(state ?? '') || isBlocked(error.cause)
}

/**
 * Returns the session that has used a table of the schema for longest. Without the privilege to see that,
 * returns any.
 */
async function oldestUser(session: AnyDatabase): Promise<string> {
  const query = sql<{ name: string }>`
    select ${sessionName} as name
    from pg_locks l join pg_class c on c.oid = l.relation join pg_namespace n on n.oid = c.relnamespace
      join pg_stat_activity a on a.pid = l.pid and a.datname = current_database()
    where l.granted and n.nspname = current_schema() and l.pid <> pg_backend_pid()
    order by a.xact_start limit 1`
  const { rows } = await query.execute(session)
  return rows[0]?.name ?? 'unknown'
}

export async function queryOneRow<T>(db: AnyDatabase, query: RawBuilder<T>): Promise<T> {
  const { rows } = await query.execute(db)
  return rows[0] as T
}
