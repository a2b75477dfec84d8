// Identifies temporary errors, so that a starting node waits instead of giving up.
import { codeOf } from '../../base/errors.ts'
import { DatastoreAway, DatastoreError, isBusy, MigrationFailed, queryCanceled } from './errors.ts'
import { asWriteOutage } from './gate.ts'

/** Returns the error as an outage if the datastore is unreachable, busy or rejects writes; else undefined. */
export function asOutage(error: unknown): unknown {
  const code = codeOf(error)
  if (code === 'datastore-away' || code === 'outcome-unknown') return error
  // A node that has not reached its own write in time is still reading the log, or loading its tables.
  if (isBusy(error) || code === 'not-reached') return new DatastoreAway(error, 'the database is too busy')
  if (error instanceof MigrationFailed) return isInterruption(error.cause) ? asOutage(error.cause) : undefined
  return asWriteOutage(error)
}

/**
 * Like `asOutage`, for startup. Its statements contain no user input, so any database error counts as an
 * outage.
 */
export function asStartDelay(error: unknown): unknown {
  const outage = asOutage(error)
  if (outage || !(error instanceof DatastoreError)) return outage
  return new DatastoreAway(error, 'the database fails')
}

/**
 * An interrupted migration was rolled back and can run again. A migration that was cancelled or took too long
 * must not.
 */
function isInterruption(cause: unknown): boolean {
  return cause instanceof DatastoreAway || (isBusy(cause) && cause.sqlState !== queryCanceled)
}
