// Errors of the datastore.
import { TroopError } from '../base/errors.ts'

/** The connection was refused, reset, closed or timed out. */
export class DatastoreAway extends TroopError {
  constructor(cause: unknown, message = 'the datastore cannot be reached') {
    super('datastore-away', message, { cause })
  }
}

/** The server answers, but does not let this node in. Callers can do as little as in any other outage. */
export class LoginRefused extends DatastoreAway {
  /** For folders that cannot import the class. */
  readonly isLoginRefused = true

  constructor(cause: unknown, message = 'the datastore refused the login') {
    super(cause, message)
  }
}

/** A server answers, but is not of the kind that the URL asks for. */
export class WrongRole extends Error {
  /** @param kind  e.g. `a standby` */
  constructor(server: string, kind: string) {
    super(`${server} is ${kind}`)
  }
}

/** For read_only_sql_transaction. */
const standbyHint = 'postgres.host is a standby: name the primary, or list all servers in postgres.url'

/** The server reported an error, or this node's queue is full. */
export class DatastoreError extends TroopError {
  /** Postgres' SQLSTATE, e.g. `23505`; undefined for errors of this node. */
  readonly sqlState: string | undefined

  constructor(message: string, cause?: unknown, sqlState?: string) {
    super('datastore-error', message, { cause, hint: sqlState === '25006' ? standbyHint : undefined })
    this.sqlState = sqlState
  }
}

/** Whether a statement had a character that the encoding of the database lacks. */
export function isUntranslatable(error: unknown): boolean {
  return error instanceof DatastoreError && error.sqlState === '22P05'
}

/** Whether a statement has waited in vain for a lock. */
export function isLockTimeout(error: unknown): boolean {
  return error instanceof DatastoreError && error.sqlState === '55P03'
}

/** The connection ended after COMMIT was sent, so the write may or may not have happened. */
export class OutcomeUnknown extends TroopError {
  constructor(cause: unknown) {
    super(
      'outcome-unknown',
      'the connection was lost during the commit: the change may or may not have happened',
      {
        cause,
        expose: true,
        hint: 'read it again before repeating the request',
      },
    )
  }
}

/** This platform has no Postgres binaries, or the server cannot run in its directory. */
export class NoEmbeddedPostgres extends TroopError {
  constructor(message: string, hint: string, cause?: unknown) {
    super('no-embedded-postgres', message, { cause, hint })
  }
}

export class EmbeddedPostgresFailed extends TroopError {
  constructor(message: string, options: { cause?: unknown; hint?: string } = {}) {
    super('embedded-postgres-failed', message, options)
  }
}

/** A wait was cancelled. Opened resources are closed. */
export class WaitInterrupted extends TroopError {
  /** @param what  e.g. `the embedded Postgres in /var/lib/troop/postgres` */
  constructor(what: string) {
    super('wait-interrupted', `stopped while waiting for ${what}`)
  }
}

/** The module's transaction was rolled back. Earlier modules stay migrated. */
export class MigrationFailed extends TroopError {
  constructor(message: string, options: { cause?: unknown; hint?: string } = {}) {
    super('migration-failed', message, options)
  }
}

/** The datastore contains rows that only newer versions can serve. */
export class DatastoreTooNew extends TroopError {
  constructor(required: string, own: string) {
    super('datastore-too-new', `the datastore requires troop ${required} or newer, and this is ${own}`)
  }
}

export class PostgresTooOld extends TroopError {
  constructor(version: string) {
    super('postgres-too-old', `troop needs Postgres 15 or newer, and the server is ${version}`, {
      hint: 'upgrade the server, or set no postgres.host to use the embedded one',
    })
  }
}
