// Finds the errors that end by themselves, so that a node that starts waits instead of giving up.
import { codeOf } from '../../base/errors.ts'
import { DatastoreAway, DatastoreError, isBusy, MigrationFailed, queryCanceled } from './errors.ts'
import { asRefusalOfWrites } from './gate.ts'

/** Returns the error as an outage if the datastore is away, busy or takes no writes; else undefined. */
export function asOutage(error: unknown): unknown {
  const code = codeOf(error)
  if (code === 'datastore-away' || code === 'outcome-unknown') return error
  // A node that has not reached its own write in time is still reading the log, or loading its tables.
  if (isBusy(error) || code === 'not-reached') return new DatastoreAway(error, 'the database is too busy')
  if (error instanceof MigrationFailed) return isInterruption(error.cause) ? asOutage(error.cause) : undefined
  return asRefusalOfWrites(error)
}

/**
 * Like `asOutage`, for a start: its statements have no input of users, so any refusal is the datastore's
 * fault.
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
