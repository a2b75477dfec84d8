// Maps errors to HTTP responses of the Admin API. Errors from other modules are mapped by their code
// (docs/reference/errors.md). An error that is not listed becomes a 500 without details.
import { codeOf, describeError, TroopError } from '../../base/errors.ts'
import type { JsonObject } from '../../base/json.ts'
import type { ParseRejected } from '../../base/parsing/parse-memory.ts'
import type { ValidationIssues } from '../../model/tables/errors.ts'

export interface ErrorResponse {
  readonly status: number
  readonly body: JsonObject
  readonly headers?: Readonly<Record<string, string>>
}

export class AdminError extends TroopError {
  readonly response: ErrorResponse

  constructor(status: number, body: string | JsonObject, headers: Readonly<Record<string, string>> = {}) {
    const shown = typeof body === 'string' ? { message: body } : body
    super('refused', typeof body === 'string' ? body : JSON.stringify(body), { expose: true })
    this.response = { status, body: shown, headers }
  }
}

export const badRequest = (text: string) => new AdminError(400, text)
export const unauthorized = (text = 'Unauthorized') =>
  new AdminError(401, text, { 'WWW-Authenticate': 'Bearer realm="troop"' })
export const usersUnknown = () =>
  new AdminError(
    503,
    'This node cannot verify user tokens until it can reach the datastore. Tokens from its settings still work',
    { 'Retry-After': '1' },
  )
export const forbidden = (text: string) => new AdminError(403, text)
export const notFound = () => new AdminError(404, 'Not found')
export const preconditionFailed = (wanted: string) =>
  new AdminError(412, `If-Match: the entity does not match ${wanted.slice(0, 80)}; nothing was changed`)
export const bodyTooLarge = (bytesMax: number) =>
  new AdminError(413, `Request body is larger than ${bytesMax} bytes`)
const contentTypes = 'use application/json, application/x-www-form-urlencoded or multipart/form-data'
export const noContentType = () => new AdminError(415, `Content-Type is missing: ${contentTypes}`)
export const unknownContentType = (type: string) =>
  type === ''
    ? noContentType()
    : new AdminError(415, `Content-Type ${type.slice(0, 80)} is not supported: ${contentTypes}`)
export const tooManyStreams = (open: number) =>
  new AdminError(503, `Too many event streams: ${open} are open`, { 'Retry-After': '5' })

/** The response to a probe while the node is still starting. It is not a failure, so it is not logged. */
export class NodeStarts extends AdminError {
  constructor(reason: string) {
    super(503, reason)
  }
}

/** Anybody can request a sign-in, so the cause is logged with throttling instead of for each request. */
export class SignInUnavailable extends AdminError {
  constructor(reason: string) {
    super(503, reason, { 'Retry-After': '2' })
  }
}

/** Other machines can reach the listener, and no token is set. */
export class AdminExposed extends TroopError {
  constructor(address: string) {
    super('admin-exposed', `the Admin API at ${address} would be exposed to other machines without a token`, {
      hint: 'set admin_api_token, listen on 127.0.0.1, or accept the risk with admin_api_insecure: true',
    })
  }
}

/**
 * Returns undefined for an unexpected error, which the caller logs and turns into a 500.
 * @param writes  true for a request that changes data: the response then states that nothing was changed
 */
export function toErrorResponse(error: unknown, writes: boolean): ErrorResponse | undefined {
  if (error instanceof AdminError) return error.response
  return responses[codeOf(error) ?? '']?.(error as never, writes ? '; nothing was changed' : '')
}

export const internalErrorResponse: ErrorResponse = {
  status: 500,
  body: { message: 'An unexpected error occurred' },
}

const responses: { readonly [code: string]: (error: never, effect: string) => ErrorResponse | undefined } = {
  invalid: ({ errors }: { errors: ValidationIssues }) => ({ status: 400, body: errors }),
  'already-exists': (violation: Violation) => ({ status: 409, body: violationBody(violation) }),
  'does-not-exist': (violation: Violation) => ({ status: 404, body: violationBody(violation) }),
  'nodes-too-old': withHint(409),
  'plugin-unavailable': withHint(409),
  'activation-refused': withHint(409),
  'sealed-input': withHint(400),
  'row-unopened': withHint(409),
  'user-revoked': (_, effect) => ({
    ...unauthorized().response,
    body: { message: `The user was revoked or has lost a role${effect}` },
  }),
  'past-unknown': notFoundWithCode,
  'subject-unknown': notFoundWithCode,
  'log-not-indexed': ({ code, message }: TroopError) => ({ ...retryLater(message), body: { code, message } }),
  'datastore-away': (error: TroopError & { isLoginRefused?: boolean; condition?: string }, effect) => {
    // These responses have no code, so scripts match on their messages, which must stay as released.
    const released = error.message.replace('the database', 'the datastore')
    if (error.condition) return retryLater(`${released.replace(/^the/, 'The')}${effect}`)
    if (error.isLoginRefused) return retryLater(`The datastore refuses the login of this node${effect}`)
    return retryLater(`The datastore cannot be reached${effect}`)
  },
  'outcome-unknown': withHint(503),
  'out-of-memory': withHint(503),
  'nodes-lack-memory': withHint(503),
  'parse-memory': ({ message, hint, isTemporary }: ParseRejected, effect) =>
    isTemporary
      ? retryLater(`${message}${effect}`)
      : { status: 413, body: { message: `${message}; ${hint}` } },
  'spool-failed': withHint(503),
  'datastore-error': ({ sqlState, cause }: { sqlState: string | undefined; cause?: unknown }, effect) => {
    if (sqlState === limitExceeded)
      return isNotifyQueueError(cause) ? retryLater(`${queueFull}${effect}`) : tooLong
    if (sqlState === readOnly) {
      return retryLater(`The datastore is read-only: its server is not the primary, or not any more${effect}`)
    }
    if (sqlState === untranslatable) return untranslatableText(cause)
    if (sqlState === diskFull) return retryLater(`The datastore has no room left on its disk${effect}`)
    const busy = sqlState === undefined || busyStates.has(sqlState)
    return busy ? retryLater(`The datastore is too busy${effect}`) : undefined
  },
}

function withHint(status: number): (error: TroopError) => ErrorResponse {
  return ({ message, hint }) => ({ status, body: { message: `${message}; ${hint}` } })
}

/** A 404 with a code, which distinguishes it from the 404 for a path that an older node lacks. */
function notFoundWithCode({ code, message }: TroopError): ErrorResponse {
  return { status: 404, body: { code, message } }
}

function retryLater(message: string): ErrorResponse {
  return { status: 503, body: { message }, headers: { 'Retry-After': '1' } }
}

/**
 * Postgres' program_limit_exceeded. Two limits report it: b-tree entries of about 2,700 bytes, and the
 * notification queue, which all databases of a server share.
 */
const limitExceeded = '54000'
const tooLong: ErrorResponse = {
  status: 400,
  body: { message: 'The value of a unique attribute is longer than the datastore can index' },
}

const queueFull =
  "The datastore's queue of notifications is full: a session of its server listens and stays in a transaction"

/** Recognises a full notification queue by Postgres' source file, since the message may be localized. */
function isNotifyQueueError(cause: unknown): boolean {
  return (cause as { file?: unknown } | undefined)?.file === 'async.c'
}

/** Postgres' read_only_sql_transaction: the server was demoted, or is a standby. */
const readOnly = '25006'

/** Postgres' disk_full: reads still work, writes are rolled back. */
const diskFull = '53100'

/** Postgres' untranslatable_character: the database has another encoding than UTF8. */
const untranslatable = '22P05'

/** The Postgres message includes the character and the encoding. */
function untranslatableText(cause: unknown): ErrorResponse {
  const message = `The encoding of the database lacks a character of the request: ${describeError(cause)}`
  return { status: 400, body: { message } }
}

/**
 * lock_not_available, query_canceled (by a time limit), the two time limits of a transaction,
 * deadlock_detected, insufficient_resources and out_of_memory.
 */
const busyStates = new Set(['55P03', '57014', '25P03', '25P04', '40P01', '53000', '53200'])

interface Violation {
  /** Undefined if several attributes together violate the constraint. */
  readonly attribute: string | undefined
  readonly message: string
}

function violationBody({ attribute = 'message', message }: Violation): JsonObject {
  return { [attribute]: message }
}
