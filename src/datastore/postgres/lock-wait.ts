// Lets a node yield to `pg_restore --clean`, and to any other session that locks several tables.
//
// Postgres ends a deadlock by failing the session that has waited for `deadlock_timeout`, which may be the
// restore. The invariant: a node never waits that long for one table while it holds another. So the first
// statement of each transaction takes all of its table locks (fingerprint.ts), waits only briefly, and starts
// over without its locks.
import { systemClock } from '../../base/clock.ts'
import { DatastoreError } from './errors.ts'

/**
 * A fifth of the default `deadlock_timeout`. Lower repeats more statements, and Postgres logs an error for
 * each.
 */
export const lockAttemptMs = 200

const lockNotAvailable = '55P03'

/**
 * Repeats `attempt` while it fails for a lock, until `limitMs` have passed.
 * @param attempt  must leave no transaction open when it fails
 */
export async function repeatWhileLocked<T>(limitMs: number, attempt: () => Promise<T>): Promise<T> {
  const deadline = systemClock.monotonic() + limitMs
  for (;;) {
    try {
      return await attempt()
    } catch (error) {
      const isLocked = error instanceof DatastoreError && error.sqlState === lockNotAvailable
      if (!isLocked || systemClock.monotonic() >= deadline) throw error
    }
  }
}
