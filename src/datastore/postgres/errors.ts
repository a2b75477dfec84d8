// Errors of the datastore.
import type { OlderNode } from '../../../migrations/gateway/older-nodes.ts'
import { TroopError } from '../../base/errors.ts'

/** The database is unreachable: the connection was refused, reset, closed or timed out. */
export class DatastoreAway extends TroopError {
  constructor(cause: unknown, message = 'the database cannot be reached', hint?: string) {
    super('datastore-away', message, { cause, hint })
  }
}

/** The server responds, but rejects this node's login. Callers can do as little as in any other outage. */
export class LoginRefused extends DatastoreAway {
  /** Identifies this error in modules that may not import the class. */
  readonly isLoginRefused = true

  constructor(cause: unknown, message = 'the database refused the login') {
    super(cause, message)
  }
}

/** A server responds, but is not of the kind that the URL requires. */
export class WrongRole extends Error {
  /** @param kind  e.g. `a standby` */
  constructor(server: string, kind: string) {
    super(`${server} is ${kind}`)
  }
}

const emptyHint =
  'check the postgres settings, restore a dump, or rebuild the database from "troop config export --copy" (docs/reference/recovery.md); ' +
  'to serve the empty database instead, run "troop migrations up"'

const hints = {
  'no-tables': emptyHint,
  'other-cluster': emptyHint,
  incomplete:
    'let the restore finish, or repeat it with --clean --single-transaction (docs/reference/recovery.md)',
  outdated: 'run "troop migrations up", or start a node',
  locked:
    'check pg_locks and pg_stat_activity: a session is holding a lock, or a commit is waiting for a synchronous standby',
  'read-only':
    'if postgres.host is a standby, point it at the primary or list all servers in postgres.url; otherwise check default_transaction_read_only',
  denied:
    'make postgres.user the owner of the tables, or grant it the privileges listed in docs/reference/postgres.md; after a restore, repeat the restore as that user with --no-owner',
  'key-missing':
    'add that key to keyring_keys; nothing is changed or deleted without it (docs/reference/secrets.md)',
  full: 'free up disk space on the server',
} as const

/**
 * The server responds, but its datastore is incomplete, belongs to another cluster, or accepts no writes; see
 * gate.ts.
 */
export class DatastoreUnusable extends DatastoreAway {
  readonly condition: keyof typeof hints

  /** @param message  contains no address or user, so responses may contain it */
  constructor(condition: keyof typeof hints, message: string, cause?: unknown) {
    super(cause, message, hints[condition])
    this.condition = condition
  }
}

/**
 * A value to write looks like a sealed (encrypted) one. It comes from a dump, or from a row that cannot be
 * decrypted.
 */
export class SealedInput extends TroopError {
  constructor(column: string) {
    super('sealed-input', `${column} looks like a sealed value and cannot be stored`, {
      expose: true,
      hint: 'provide the plaintext value; if a stored value is corrupted, replace or delete the entity',
    })
  }
}

/** The SQLSTATE of a statement that has timed out or was cancelled. */
export const queryCanceled = '57014'

/** The server reported an error, or this node's queue is full. */
export class DatastoreError extends TroopError {
  /** Postgres' SQLSTATE, e.g. `23505`; undefined for errors of this node. */
  readonly sqlState: string | undefined

  constructor(message: string, cause?: unknown, sqlState?: string) {
    super('datastore-error', message, { cause, hint: sqlState === '25006' ? hints['read-only'] : undefined })
    this.sqlState = sqlState
  }
}

/** The server responds, but all connections of this node are in use. */
export class NoFreeConnection extends DatastoreError {}

/** A process has waited in vain for its first connection. */
export class ServerFull extends NoFreeConnection {
  constructor(cause?: unknown) {
    super('the database has no free connections', cause)
  }
}

/** SQLSTATEs of a server that has too much to do, or of a node that was too slow for it. */
const busyStates: ReadonlySet<string | undefined> = new Set([
  '57014', // query_canceled: statement_timeout
  '25P03', // idle_in_transaction_session_timeout
  '25P04', // transaction_timeout
  '40P01', // deadlock_detected
  '53000', // insufficient_resources
  '53200', // out_of_memory
])

/** Returns true if the server responds, but a statement got no connection or no result in time. */
export function isBusy(error: unknown): error is DatastoreError {
  return (
    error instanceof NoFreeConnection || (error instanceof DatastoreError && busyStates.has(error.sqlState))
  )
}

/** True if Postgres has ended a deadlock by failing this transaction. */
export function isDeadlock(error: unknown): boolean {
  return error instanceof DatastoreError && error.sqlState === '40P01'
}

/** Whether a statement had a character that the encoding of the database lacks. */
export function isUntranslatable(error: unknown): boolean {
  return error instanceof DatastoreError && error.sqlState === '22P05'
}

/** COMMIT was sent and not confirmed, so the write may or may not have happened. */
export class OutcomeUnknown extends TroopError {
  constructor(
    cause: unknown,
    message = 'the connection was lost during the commit: the change may or may not have happened',
    hint = 'retry the request, because a read may not show the change yet',
  ) {
    super('outcome-unknown', message, { cause, expose: true, hint })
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

/**
 * Another session has held the lock for migrations, or a table, for too long. A later attempt can succeed.
 */
export class MigrationBlocked extends MigrationFailed {}

/** A release runs only beside the previous one. */
export class OlderNodesRegistered extends MigrationFailed {
  readonly nodes: readonly OlderNode[]

  constructor(oldestVersion: string, nodes: readonly OlderNode[]) {
    const names = nodes.map(({ name, version }) => `${name} (${version})`).join(', ')
    super(`nothing was migrated, because nodes older than ${oldestVersion} are registered: ${names}`, {
      hint: `upgrade them to ${oldestVersion} first, or stop them all. "troop migrations up" removes a node that was killed, once it has been silent for 30 seconds`,
    })
    this.nodes = nodes
  }
}

/** The datastore contains rows that only newer versions can serve. */
export class DatastoreTooNew extends TroopError {
  constructor(required: string, own: string) {
    super('datastore-too-new', `the database requires troop ${required} or newer, but this is ${own}`)
  }
}

export class PostgresTooOld extends TroopError {
  constructor(version: string) {
    super('postgres-too-old', `troop requires Postgres 15 or newer, but the server is ${version}`, {
      hint: 'older servers are no longer supported, and a newer image cannot read their volume. Start a new server on a new volume and point KONG_PG_HOST or postgres.host at it. Then import your Kong data with "troop config import-kong --from <URL of the old server>" (docs/reference/postgres.md)',
    })
  }
}

/** The user on whose behalf a transaction ran is deleted, disabled or expired, or has lost a role. */
export class UserRevoked extends TroopError {
  constructor(cause: unknown) {
    super('user-revoked', 'the user was revoked or has lost a role', { cause, expose: true })
  }
}
