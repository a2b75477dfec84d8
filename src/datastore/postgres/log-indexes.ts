// Builds the indexes of the log while nodes write to it, with `create index concurrently`.
//
// A build runs outside of a transaction, and a pooler may keep no lock for it. So the build's own lock on the
// table shows other nodes that it runs, and the lock for migrations covers the moment until it has that lock.
// A build whose node has exited still has it. An invalid index without such a lock is left over from a failed
// build.
import { sql } from 'kysely'
import { type LogIndex, logIndexes } from '../../../migrations/log-indexes.ts'
import { type Clock, waitAtMost } from '../../base/clock.ts'
import type { Database } from './database.ts'
import { toDatastoreError } from './failure.ts'
import { type AnyDatabase, indexBuildMarker, queryOneRow, tryExclusively } from './migration-session.ts'
import { PostgresSession } from './session.ts'

/** `busy`: another session builds an index or migrates, or a restore has not got far enough. */
export type BuildOutcome = 'complete' | 'busy'

export interface BuildOptions {
  readonly clock: Clock
  /** Called with the name of an index when its build has begun. */
  readonly onBuilding?: (index: string) => void
  /** Closes the connection. Postgres usually finishes the build all the same. */
  readonly signal?: AbortSignal
}

interface MissingIndex extends LogIndex {
  readonly schema: string
  /** A build runs, or has failed. */
  readonly isInvalid: boolean
  readonly isBuildable: boolean
}

/** Time for a statement to get its lock. Behind a pooler with one session, it begins only after this wait. */
const beginLimitMs = 1000
const beginPollMs = 10

/** A build takes minutes, and waits for all older transactions, such as that of a dump. */
const unlimited = { statement_timeout: 0, lock_timeout: 0 }

/**
 * Builds the missing indexes, and replaces invalid ones. If all are there, that takes one query for each and
 * no lock.
 * @throws {DatastoreAway} {DatastoreError} a later call removes what the build has left
 */
export async function buildLogIndexes(database: Database, options: BuildOptions): Promise<BuildOutcome> {
  while (await lacksLogIndex(database.primary)) {
    if (options.signal?.aborted || !(await takeStep(database, options))) return 'busy'
  }
  return 'complete'
}

export async function lacksLogIndex(db: AnyDatabase): Promise<boolean> {
  return (await findMissing(db)) !== undefined
}

async function findMissing(db: AnyDatabase): Promise<MissingIndex | undefined> {
  for (const index of logIndexes) {
    const query = sql<{ schema: string; isValid: boolean | null; isBuildable: boolean }>`
      select quote_ident(current_schema()) as schema,
        (select indisvalid from pg_index where indexrelid = to_regclass(${index.name})) as "isValid",
        to_regclass('events') is not null and to_regprocedure(${index.needs}) is not null as "isBuildable"`
    const { isValid, ...found } = await queryOneRow(db, query)
    if (!isValid) return { ...index, ...found, isInvalid: isValid === false }
  }
  return undefined
}

/** Drops one invalid index or builds one. Returns false if the outcome is `busy` (see `BuildOutcome`). */
async function takeStep(database: Database, { clock, onBuilding, signal }: BuildOptions): Promise<boolean> {
  const session = database.connectOutsidePool(
    'index',
    (config) => new PostgresSession({ ...config, query_timeout: 0, settings: unlimited }),
  )
  const close = () => void session.close()
  signal?.addEventListener('abort', close)
  try {
    await session.connect().catch((error) => Promise.reject(toDatastoreError(error, true)))
    const started = await tryExclusively(database.primary, async (trx) => {
      if (await isMaintained(trx)) return undefined
      const index = await findMissing(trx)
      if (!index?.isBuildable || signal?.aborted) return undefined
      if (!index.isInvalid) onBuilding?.(index.name)
      const ended = session.query(statementFor(index))
      await awaitBeginning(trx, ended, clock)
      // The statement may wait for this transaction, so it is awaited outside.
      return { ended }
    })
    await started?.value?.ended.catch((error) => Promise.reject(toDatastoreError(error)))
    return started?.value !== undefined
  } finally {
    signal?.removeEventListener('abort', close)
    await session.close()
  }
}

/**
 * Qualifies names with the schema, since a pooler takes no search path for a statement outside of a
 * transaction.
 */
function statementFor({ schema, name, definition, isInvalid }: MissingIndex): string {
  return isInvalid
    ? `${indexBuildMarker} drop index concurrently if exists ${schema}.${name}`
    : `${indexBuildMarker} create index concurrently if not exists ${name} on ${schema}.events ${definition(schema)}`
}

async function awaitBeginning(trx: AnyDatabase, statement: Promise<unknown>, clock: Clock): Promise<void> {
  let hasEnded = false
  const end = () => {
    hasEnded = true
  }
  const ended = statement.then(end, end)
  const deadline = clock.monotonic() + beginLimitMs
  while (!hasEnded && clock.monotonic() < deadline && !(await isMaintained(trx)))
    await waitAtMost(clock, beginPollMs, ended)
}

/**
 * True if a session has the lock of a concurrent build, or waits for it. Autovacuum has no user, and yields
 * its lock.
 */
async function isMaintained(db: AnyDatabase): Promise<boolean> {
  // Within a transaction, pg_stat_activity stays as it was first read.
  await sql`select pg_stat_clear_snapshot()`.execute(db)
  const query = sql<{ found: boolean }>`
    select exists (
      select from pg_locks l join pg_stat_activity a on a.pid = l.pid and a.datname = current_database()
      where l.relation = to_regclass('events') and l.mode = 'ShareUpdateExclusiveLock' and a.usesysid is not null
    ) as found`
  return (await queryOneRow(db, query)).found
}
