// Classifies errors of pg.
import { codeOf, describeError } from '../../base/errors.ts'
import { DatastoreAway, DatastoreError, LoginRefused } from './errors.ts'

/** SQLSTATEs of a server, or session, that is starting or ending. */
const unavailableStates = new Set([
  '57P01', // admin_shutdown: the backend was terminated, or the server stops
  '57P02', // crash_shutdown
  '57P03', // cannot_connect_now: starting up, shutting down, in recovery
  '53300', // too_many_connections
])

/**
 * SQLSTATEs of a rejected login: the password, the role or pg_hba.conf (28), no such database (3D000), no
 * right to connect (42501), a database that takes no connections (55000).
 */
const loginStates = /^(28|3D000|42501|55000)/

/** PgBouncer reports these login rejections as protocol_violation, like all its errors. */
export const poolerLoginMessages = /authentication failed|^no such (user|database)/

/**
 * SQLSTATEs that can end the session: connection (08), login (28), resources (53), idle and transaction
 * timeouts (25P03, 25P04), operator intervention (57P), system (58), files (F0), internal (XX).
 */
const fatalStates = /^(08|28|53|25P03|25P04|57P|58|F0|XX)/

/** pg's own errors have no code. These messages mean a lost or silent connection. */
const connectionLossMessages =
  /^(Connection terminated|Connection ended|Query read timeout|timeout expired|Client has encountered a connection error|Client was closed)/

/** Node's codes for sockets and names: ECONNREFUSED, ETIMEDOUT, ENOTFOUND, EAI_AGAIN … */
const systemCode = /^E[A-Z_]{3,}$/

/**
 * Converts an error of pg. Keeps {DatastoreAway} and {DatastoreError}.
 * @param connecting  true while connecting: errors not sent by the server, e.g. a rejected certificate or a
 *   closed socket, mean that it is unreachable
 */
export function toDatastoreError(error: unknown, connecting = false): DatastoreAway | DatastoreError {
  if (error instanceof DatastoreAway || error instanceof DatastoreError) return error
  const sqlState = sqlStateOf(error)
  if (sqlState === undefined)
    return connecting || isConnectionLoss(error)
      ? new DatastoreAway(error)
      : new DatastoreError('the database query failed', error)
  if (connecting && (loginStates.test(sqlState) || poolerLoginMessages.test(describeError(error))))
    return new LoginRefused(error)
  if (unavailableStates.has(sqlState) || sqlState.startsWith('08')) return new DatastoreAway(error)
  return new DatastoreError(`the database refused: ${describeError(error)}`, error, sqlState)
}

/**
 * Returns true if the server is down, silent, starting or full, whereas Node's `ERR_…` codes are TLS errors.
 */
export function isUnavailable(error: unknown): boolean {
  const code = codeOf(error) ?? ''
  return unavailableStates.has(code) || (isConnectionLoss(error) && !code.startsWith('ERR_'))
}

/** Returns true if a login has failed for a limit of the server, the database, the role or a pooler. */
export function isServerFull(error: unknown): boolean {
  if (error instanceof DatastoreAway) return isServerFull(error.cause)
  if (error instanceof AggregateError) return error.errors.some(isServerFull)
  const sqlState = sqlStateOf(error)
  return sqlState === '53300' || (sqlState === '08P01' && !poolerLoginMessages.test(describeError(error)))
}

/** Returns true if the connection must not be used again. */
export function endsConnection(error: unknown): boolean {
  return isReadOnly(error) || !isStatementError(error)
}

/**
 * A demoted primary still serves reads, and rejects only writes. A new connection may reach the new primary.
 */
export function isReadOnly(error: unknown): boolean {
  return sqlStateOf(error) === '25006'
}

/**
 * Returns true if the server rejected only a statement, so that the session continues. pg passes on only the
 * translated severity (`lc_messages`), but no language uses an English severity for another one. For
 * translated severities, the SQLSTATE decides, and if that is ambiguous, the session counts as ended.
 * @see https://www.postgresql.org/docs/current/protocol-error-fields.html
 */
export function isStatementError(error: unknown): boolean {
  const sqlState = sqlStateOf(error)
  if (sqlState === undefined) return false
  const { severity } = error as { severity: string }
  if (severity === 'ERROR') return true
  return severity !== 'FATAL' && severity !== 'PANIC' && !fatalStates.test(sqlState)
}

function sqlStateOf(error: unknown): string | undefined {
  const { code, severity } = (error ?? {}) as { code?: unknown; severity?: unknown }
  return typeof code === 'string' && typeof severity === 'string' ? code : undefined
}

function isConnectionLoss(error: unknown): boolean {
  const { code, message } = (error ?? {}) as { code?: unknown; message?: unknown }
  return systemCode.test(String(code)) || connectionLossMessages.test(String(message))
}
