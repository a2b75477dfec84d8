// Errors of proxied requests, and the responses that clients get. Only this file chooses HTTP statuses of
// proxied traffic.

import { codeOf, TroopError } from '../../base/errors.ts'
import { ParseRejected, tooComplexMessage } from '../../base/parsing/parse-memory.ts'
import type { Position } from '../../base/stamp.ts'
import type { NamedRow, Unchecked } from '../../model/entity-rows.ts'
import { BodyBudgetSpent } from '../../plugins/api/body-hold.ts'
import { Refusal } from '../../plugins/api/plugin.ts'
import type { GatewayResponse } from './request.ts'

/**
 * Reasons why an upstream fails, with the kind of response. These are labels of a metric: add new ones, never
 * remove any.
 */
export const upstreamFailures = {
  /** The connection was refused, or there is no route. */
  refused: 'invalid',
  /** Its name has no address, or DNS does not respond. */
  unresolved: 'invalid',
  /** Its certificate is not trusted, or the handshake failed. */
  tls: 'invalid',
  /** It closed the connection before the end of its response. */
  broken: 'invalid',
  /** Its response is not valid HTTP, or does not fit the request. */
  protocol: 'invalid',
  /** A plugin has to change the response, which is too large to buffer or has an unknown encoding. */
  unchangeable: 'invalid',
  'connect-timeout': 'timeout',
  'send-timeout': 'timeout',
  'read-timeout': 'timeout',
  /** It has no healthy target, or too few. */
  'no-target': 'unavailable',
  /** All connections to it are in use. */
  busy: 'unavailable',
  /** This node has no file descriptor or port left. */
  exhausted: 'unavailable',
  /** The certificate that the gateway has to present to it is missing, or TLS rejects it. */
  'client-certificate': 'unavailable',
  /** It responded with a status that causes a retry. */
  status: 'unavailable',
} as const

export type UpstreamFailureReason = keyof typeof upstreamFailures

/** After these failures, the upstream has not received the request. */
export const unsentReasons: ReadonlySet<UpstreamFailureReason> = new Set([
  'refused',
  'unresolved',
  'tls',
  'connect-timeout',
  'no-target',
  'busy',
  'exhausted',
  'client-certificate',
] as const)

export const upstreamFailureReasons = Object.keys(upstreamFailures) as UpstreamFailureReason[]

/** `code` is `upstream-<kind>`. */
export class UpstreamFailed extends TroopError {
  readonly reason: UpstreamFailureReason
  readonly kind: (typeof upstreamFailures)[UpstreamFailureReason]

  constructor(reason: UpstreamFailureReason, message: string, cause?: unknown) {
    const kind = upstreamFailures[reason]
    const hint = untrusted.has(codeOf(cause) ?? '')
      ? 'add the CA that signed its certificate to proxy.upstream_certificate_authority'
      : undefined
    super(`upstream-${kind}`, message, { cause, ...(hint && { hint }) })
    this.reason = reason
    this.kind = kind
  }
}

/** One call to a gRPC service was reset, on a connection that stays open. */
export class CallReset extends UpstreamFailed {
  /** The error code of RST_STREAM, from which gRPC clients derive the status. */
  readonly errorCode: number
  /** Services cancel calls whose deadlines expire, which is not a failure of the service. */
  readonly isCancellation: boolean

  constructor(errorCode: number, message: string, isCancellation: boolean) {
    const cause = new Error(message)
    const reason: UpstreamFailureReason = 'broken'
    super(reason, `the upstream failed: ${cause.message}`, cause)
    this.errorCode = errorCode
    this.isCancellation = isCancellation
  }
}

/** The error of an attempt that drops its response for a retry. */
export class StatusRejected extends UpstreamFailed {
  readonly status: number

  constructor(status: number) {
    super('status', `the upstream returned status ${status}`)
    this.status = status
  }
}

/** OpenSSL's codes for a certificate without a trusted authority. */
const untrusted: ReadonlySet<string> = new Set([
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
])

export class ListenFailed extends TroopError {
  constructor(address: string, cause: unknown) {
    const inUse = codeOf(cause) === 'EADDRINUSE'
    const hint = inUse ? 'stop the process that is listening there, or choose another address' : undefined
    super('listen-failed', `cannot listen on ${address}`, { cause, ...(hint && { hint }) })
  }
}

/**
 * A stored row that this node can't run. Requests that it could concern are rejected, never proxied without
 * it.
 */
export class RowUnusable extends TroopError {
  constructor(
    kind: 'route' | 'plugin' | 'api' | 'vault' | 'certificate',
    { id, name }: Unchecked<NamedRow>,
    reason: string,
  ) {
    const label = typeof name === 'string' ? `${name} (${id})` : id
    super('row-unusable', `${kind} ${label}: ${reason}`, {
      hint: 'run troop status to list the affected entities',
    })
  }
}

/**
 * Returns the error that identifies the row for which a request is rejected. A plugin's lookups and reads
 * encounter a damaged row on the main thread, and report it as the reason of their own failure.
 */
export function unusableRowOf(error: unknown): Error | undefined {
  if (error instanceof RowUnusable) return error
  const { cause, reason } = (error ?? {}) as { cause?: unknown; reason?: unknown }
  if (reason === 'row-unopened') return error as Error
  return codeOf(cause) === 'row-unopened' ? (cause as Error) : undefined
}

/** An error of a plugin. Clients don't see its message. */
export class PluginFailed extends TroopError {
  readonly plugin: string

  constructor(plugin: string, phase: 'open' | 'headers' | 'certificate' | 'preread', cause: unknown) {
    super('plugin-failed', `the plugin ${plugin} failed in its ${phase} phase`, { cause })
    this.plugin = plugin
  }
}

/** The node did not apply the requested position in time. */
export class PositionNotReached extends TroopError {
  constructor(position: Position) {
    super('position-not-reached', `position ${position} is not applied on this node`)
  }
}

/** The node could not confirm its state for longer than `cluster.max_staleness`, or cannot register. */
export class NotFresh extends TroopError {
  readonly isExcluded: boolean

  constructor(isExcluded = false) {
    const stale = 'configuration not confirmed up to date within cluster.max_staleness'
    super('not-fresh', isExcluded ? 'this node cannot register' : stale)
    this.isExcluded = isExcluded
  }
}

/** An upstream could read the path as a path that matches another route, or no route. */
export class PathAmbiguous extends TroopError {
  /** The scope that the decoded and normalized path escapes from, or the guard that it could bypass. */
  readonly left: 'API' | 'match' | 'service' | { readonly route: string; readonly guard: string }

  constructor(path: string, left: PathAmbiguous['left']) {
    const shown = path.length > 200 ? `${path.slice(0, 200)}…` : path
    const reason = typeof left === 'string' ? `leaves its ${left}` : `is for the route ${left.route}`
    super('path-ambiguous', `decoded and normalized, the path ${shown} ${reason}`)
    this.left = left
  }

  /** For operators only, since it names a route. It does not quote the request. */
  get advice(): string | undefined {
    if (typeof this.left === 'string') return undefined
    const { route, guard } = this.left
    return (
      `The service could read this as a request for the route ${route}, and bypass its ${guard}. ` +
      `Send the request as that route expects it, give both routes the same ${guard}, ` +
      'or add a route for this exact path if it is public.'
    )
  }
}

/** Messages of responses to requests that failed, by status. */
export const failureTexts: Readonly<Record<number, string>> = {
  500: 'An unexpected error occurred',
  502: 'An invalid response was received from the upstream server',
  503: 'The upstream server is currently unavailable',
  504: 'The upstream server is timing out',
}

const statusOfKind = { invalid: 502, unavailable: 503, timeout: 504 } as const

/** Returns the status for an error of the upstream, or of the gateway itself. */
export function statusOf(error: unknown): number {
  if (error instanceof StatusRejected) return error.status
  return error instanceof UpstreamFailed ? statusOfKind[error.kind] : 500
}

/**
 * Reasons to reject a request or to close its connection, with the response; null where none is possible.
 * These are labels of a metric: add new ones, never remove any.
 */
const rejections = {
  syntax: [400, 'The request is not valid HTTP'],
  framing: [400, 'The length of the body is missing or ambiguous'],
  'unknown-coding': [400, 'The length of the body is missing or ambiguous'],
  host: [400, 'The request needs exactly one Host, a name or an address'],
  target: [400, 'The request target has a fragment, a user, or no valid host'],
  unencoded: [400, 'Characters beyond ASCII in the URL have to be percent-encoded'],
  method: [405, 'The method is not allowed'],
  /** CONNECT with a host and port. */
  tunnel: [405, 'The method is not allowed'],
  'slow-head': [408, 'The header took too long'],
  'slow-upload': [408, 'The body came too slowly'],
  'chunk-extensions': [413, 'The chunk extensions are too long'],
  'long-line': [414, 'The request line is too long'],
  expectation: [417, 'The only supported expectation is 100-continue'],
  'large-head': [431, 'The header has too many lines, a line that is too long, or too many bytes'],
  coding: [501, 'The only supported transfer coding is chunked'],
  version: [505, 'The supported versions are HTTP/1.1 and HTTP/1.0'],
  'slow-download': null,
  http2: null,
  'http2-flood': null,
  pipelined: null,
  connections: null,
} as const satisfies Record<string, readonly [status: number, message: string] | null>

export type RejectionReason = keyof typeof rejections

export const rejectionReasons = Object.keys(rejections) as RejectionReason[]

/** Required with 405 (RFC 9110, 15.5.6). */
const allowed = { Allow: 'GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS' }

/**
 * Returns undefined where no response is possible.
 * @param accept  the client's header, if it could be read
 */
export type RejectionPage = (reason: RejectionReason, accept?: string) => GatewayResponse | undefined

/** Always JSON, since the client's `Accept` may be unreadable. */
export function rejectionPage(reason: RejectionReason): GatewayResponse | undefined {
  const [status, message] = rejections[reason] ?? []
  if (status === undefined) return undefined
  return { status, body: { message }, ...(status === 405 && { headers: allowed }) }
}

/** @param value  as received; the message has its first 40 characters */
export function minPositionInvalid(value: string): Refusal {
  const got = value.length > 40 ? `${value.slice(0, 40)}…` : value
  const expected = 'expected a non-negative integer, as X-Troop-Position of a write gives it'
  return new Refusal(400, `X-Troop-Min-Position: ${expected}, got "${got}"`)
}

export function loopDetected(): Refusal {
  return new Refusal(508, 'The request has passed the gateway too often: its upstream leads back to it')
}

export const endedByAdmin = {
  status: 503,
  body: { message: 'The request was ended by an administrator' },
  headers: { Connection: 'close' },
} satisfies GatewayResponse

/**
 * The response to a request beyond the fair share of its service. The connection closes, which frees its
 * slot.
 */
export const overFairShare = new Refusal(503, 'Too many requests are in progress', {
  'Retry-After': '1',
  Connection: 'close',
})

export const headersTooLargeForService = new Refusal(431, 'The headers are larger than the service accepts')

/** The connection closes, since the rest of the body is of no use. */
export const bodyTooLarge: GatewayResponse = {
  status: 413,
  body: { message: 'The request body is larger than can be buffered for a plugin' },
  headers: { Connection: 'close' },
}

const bodyTooComplex: GatewayResponse = { status: 413, body: { message: tooComplexMessage } }

/** A plugin needs a body that is too large. */
export class BodyRefused extends Refusal {
  override readonly answer: GatewayResponse

  constructor(answer: GatewayResponse) {
    super(answer.status, 'the body is too large')
    this.answer = answer
  }
}

/** The connection closes, since the rest of the request's body may be unread. */
export function bodyBudgetExhausted({ lack }: Pick<BodyBudgetSpent, 'lack'>): GatewayResponse {
  const message =
    lack === 'memory'
      ? 'The gateway has no memory left for the bodies of this route'
      : 'The gateway has no disk space left for the bodies of this route'
  return { status: 503, body: { message }, headers: { 'Retry-After': '1', Connection: 'close' } }
}

/** The response to an error of `RequestResolver`, always JSON. */
export function resolutionFailed(error: unknown): GatewayResponse {
  if (error instanceof PositionNotReached) return unavailable(`X-Troop-Min-Position: ${error.message} yet`)
  if (error instanceof NotFresh && error.isExcluded)
    return unavailable('This node cannot register in its cluster, and may lack changes')
  if (error instanceof NotFresh)
    return unavailable('The configuration of this node was not confirmed within cluster.max_staleness')
  if (error instanceof PathAmbiguous) return pathRejected(error)
  if (error instanceof BodyBudgetSpent) return bodyBudgetExhausted(error)
  if (error instanceof ParseRejected)
    return error.isTemporary ? bodyBudgetExhausted({ lack: 'memory' }) : bodyTooComplex
  if (unusableRowOf(error)) return unavailable('The configuration for this request cannot be used')
  if (codeOf(error) === 'write-failed')
    return unavailable('The changes of this request cannot be stored at the moment')
  if (codeOf(error) !== 'unknown') return { status: 500, body: { message: failureTexts[500] } }
  return unavailable('The datastore is unreachable, and the configuration for this request is not cached')
}

/** Without the path, so that a link can't put text of its choice on the page. */
function pathRejected({ left }: PathAmbiguous): GatewayResponse {
  const reason =
    typeof left === 'string'
      ? `decoded and normalized, it leaves its ${left}`
      : 'the service could read the request as one for another route'
  return { status: 400, body: { message: `The path is ambiguous: ${reason}` } }
}

function unavailable(message: string): GatewayResponse {
  return { status: 503, body: { message }, headers: { 'Retry-After': '1' } }
}

export const changedTooOften = unavailable(
  'The configuration changed too often while the request was resolved',
)

/** HTTP/1.1 clients can't read the trailers of gRPC. */
export const http2Needed: GatewayResponse = {
  status: 426,
  body: { message: 'Please use HTTP2 protocol' },
  headers: { Connection: 'Upgrade', Upgrade: 'HTTP/2' },
}
