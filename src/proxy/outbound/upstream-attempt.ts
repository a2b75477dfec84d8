// What an attempt to send a request gets, and what it reports when it fails (attempts.ts).
import type { StatusRejected, UpstreamFailed } from '../http/errors.ts'
import type { AttemptRecord } from '../http/upstream.ts'
import type { Exchange, OutboundRequest, ResponseReceiver } from './outbound.ts'
import type { RequestBody } from './request-body.ts'
import type { RetryRules } from './retry-rules.ts'
import type { Timeouts } from './timeouts.ts'

export interface UpstreamAttempt extends Omit<Exchange, 'attempts' | 'cookie'> {
  /** The upstream's, as far as it is known. */
  readonly address: string | undefined
  /**
   * True if the address has served nothing since the attempt began, while other addresses of its name have.
   */
  readonly isSilentAlone?: boolean
  /** The number of working addresses of the name that neither this attempt nor an earlier one has tried. */
  readonly untriedAddresses?: number
  start(): void
  /** Follows a `pending` from `AttemptOwner.onHead`, with the result that it would have had. */
  onVerdict?(rejected: StatusRejected | undefined): void
}

export interface AttemptOwner<Receiver = ResponseReceiver> {
  readonly request: OutboundRequest
  readonly receiver: Receiver
  readonly body: RequestBody | undefined
  readonly timeouts: Timeouts
  readonly retryRules: RetryRules
  /** Maximum size of a body that is kept for another attempt. */
  readonly keptBytesMax: number
  /**
   * False if the upstream has targets, and this node may not know that they were removed
   * (`on_stale: refuse`).
   */
  readonly knowsTargets: boolean
  /** True if the chosen target was removed or found unhealthy meanwhile. It must not get the request. */
  readonly isTargetOut: boolean
  /** Undefined for the first attempt. */
  readonly failed: readonly AttemptRecord[] | undefined
  /**
   * As `onStatus`, for a response that the attempt can give up. If it returns an error, the attempt has to
   * fail with it, and another attempt follows. After `pending`, the attempt holds the response until
   * `onVerdict`.
   */
  onHead(status: number): StatusRejected | 'pending' | undefined
  onStatus(status: number): void
  /** The attempt has ended, however it did. */
  onRelease(): void
  /** Called after `onRelease`. */
  onFailure(failure: AttemptFailure): void
}

export interface AttemptFailure {
  readonly error: UpstreamFailed
  /**
   * Which requests may be sent again: `all` if the upstream can't have acted on this one, `idempotent` if it
   * has not begun to respond. Undefined: none.
   */
  readonly repeatable: Repeatable
  /**
   * True if the upstream need not be at fault: it closed an idle connection, took no more requests on this
   * one, or cancelled a gRPC call.
   */
  readonly isHarmless: boolean
}

export const targetsUnknown = 'this node may be missing changes, and its targets may be removed'

export type Repeatable = 'all' | 'idempotent' | undefined

/** All other methods are idempotent (RFC 9110, 9.2.2, and IANA's registry). */
const notIdempotent = new Set(['POST', 'PATCH', 'LOCK'])

export function isIdempotent(method: string): boolean {
  return !notIdempotent.has(method)
}
