// The interface between one attempt to send a request upstream and its owner, which decides about retries
// (attempts.ts).
import type { StatusRejected, UpstreamFailed } from '../http/errors.ts'
import type { AttemptRecord } from '../http/upstream.ts'
import type { Exchange, OutboundRequest, ResponseReceiver } from './outbound.ts'
import type { RequestBody } from './request-body.ts'
import type { RetryRules } from './retry-rules.ts'
import type { Timeouts } from './timeouts.ts'

export interface UpstreamAttempt extends Omit<Exchange, 'attempts' | 'cookie'> {
  /** The upstream's IP address, once it is known. */
  readonly address: string | undefined
  /**
   * True if the address has served nothing since the attempt began, while other addresses of its name have.
   */
  readonly isUnresponsiveOutlier?: boolean
  /** The number of working addresses of the name that neither this attempt nor an earlier one has tried. */
  readonly untriedAddresses?: number
  start(): void
  /** Called with the final result after `AttemptOwner.onHead` has returned `pending`. */
  onRetryDecision?(rejected: StatusRejected | undefined): void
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
   * False if the upstream has targets, and this node's configuration is too stale to rule out that they were
   * removed (`on_stale: refuse`).
   */
  readonly hasFreshTargets: boolean
  /** True if the chosen target was removed or found unhealthy meanwhile. It must not get the request. */
  readonly isTargetUnavailable: boolean
  /** Undefined for the first attempt. */
  readonly failed: readonly AttemptRecord[] | undefined
  /**
   * Like `onStatus`, for a response that the attempt can discard for a retry. If it returns an error, the
   * attempt has to fail with it, and another attempt follows. After `pending`, the attempt pauses the
   * response until `onRetryDecision`.
   */
  onHead(status: number): StatusRejected | 'pending' | undefined
  onStatus(status: number): void
  /** Called when the attempt has ended, whatever the outcome. */
  onRelease(): void
  /** Called after `onRelease`. */
  onFailure(failure: AttemptFailure): void
}

export interface AttemptFailure {
  readonly error: UpstreamFailed
  /**
   * Which requests may be sent again: `all` if the upstream can't have acted on the request, `idempotent` if
   * it has not begun to respond. Undefined: none.
   */
  readonly repeatable: Repeatable
  /**
   * True if the upstream need not be at fault: it closed an idle connection, accepted no more requests on
   * this connection, or cancelled a gRPC call.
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
