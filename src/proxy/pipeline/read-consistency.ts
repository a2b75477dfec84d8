// Decides whether this node's configuration is recent enough for a request. A client can require a minimum
// position in the configuration log, with `X-Troop-Min-Position`. If the node is behind, the request waits
// briefly and is then rejected; it is never served with an older configuration.
import type { Clock } from '../../base/clock.ts'
import type { Position } from '../../base/stamp.ts'
import type { Deadline } from '../../base/threads/deadline.ts'
import type { Catalog, View } from '../../catalog/catalog.ts'
import { type ClientAddress, type PeerTrust, peerTrustRule } from '../http/client-address.ts'
import { minPositionInvalid, NotFresh, PositionNotReached } from '../http/errors.ts'
import { minPositionHeader } from '../http/field-names.ts'
import type { Headers } from '../http/headers.ts'
import type { Client, IncomingRequest } from '../http/request.ts'

/**
 * At most this many requests wait in one worker; more are rejected immediately. The limit is needed because
 * clients can request positions that are never reached, and every change checks all waiting requests.
 */
const waitingMax = 1000

export interface ReadConsistencyDeps {
  readonly catalog: Catalog
  readonly clientAddress: ClientAddress
  /** Clients that may use `X-Troop-Min-Position`; all of them if it is empty. */
  readonly trustedIps: readonly string[]
  /** Maximum wait. A longer wait keeps more requests open while the node is behind. */
  readonly minPositionWaitMs: number
  /**
   * This deadline expires when the node could not confirm its state for `cluster.max_staleness`, and is
   * blocked (`isBarred`) while the node cannot register with the cluster. Without it, the state may have any
   * age.
   */
  readonly freshness: Deadline | undefined
  readonly clock: Clock
}

export class ReadConsistency {
  readonly #deps: ReadConsistencyDeps
  readonly #trust: PeerTrust
  #waiting = 0

  /** @throws {TroopError} `trusted-ips` */
  constructor(deps: ReadConsistencyDeps) {
    this.#deps = deps
    this.#trust = peerTrustRule(deps.trustedIps)
  }

  /**
   * Returns the position that the request requires; 0 for none.
   * @throws {Refusal} for an invalid value
   */
  minPosition(incoming: IncomingRequest, headers: Headers): Position {
    return headers.has(minPositionHeader) ? this.#positionIn(incoming, headers) : 0
  }

  #positionIn(incoming: IncomingRequest, headers: Headers): Position {
    const remoteAddress = this.#deps.clientAddress(incoming, headers)
    if (this.#trust?.({ ...incoming, remoteAddress }) === false) return 0
    const value = headers.all(minPositionHeader).join(', ')
    if (!/^\d+$/.test(value)) throw minPositionInvalid(value)
    return Math.min(Number(value), Number.MAX_SAFE_INTEGER)
  }

  /**
   * Waits until the position is applied, the time is up or the client disconnects; call `check` afterwards to
   * see if the position was reached. Returns undefined if there is nothing to wait for, or too many requests
   * wait.
   * @throws {LookupUnavailable} for the same reasons as `Catalog.position`
   */
  wait(minPosition: Position, client: Client): Promise<void> | undefined {
    if (minPosition === 0 || minPosition <= this.#deps.catalog.position()) return undefined
    return this.#waiting < waitingMax ? this.#wait(minPosition, client.abortSignal) : undefined
  }

  /**
   * Returns true if a view opened after this call is recent enough. Call it before opening the view: the
   * deadline is extended only after all earlier changes are applied.
   */
  isFresh(): boolean {
    return this.#deps.freshness?.hasPassed() !== true
  }

  /** @throws {NotFresh} */
  requireFresh(): void {
    if (!this.isFresh()) throw new NotFresh(this.#deps.freshness?.isBarred)
  }

  /** @throws {PositionNotReached} if the view is older than the request requires */
  check(minPosition: Position, view: View): void {
    if (view.position < minPosition) throw new PositionNotReached(minPosition)
  }

  async #wait(minPosition: Position, abortSignal: AbortSignal): Promise<void> {
    const { catalog, clock, minPositionWaitMs } = this.#deps
    // The runtime keeps the signal of AbortSignal.any alive while it has a listener.
    const ended = new AbortController()
    const end = () => ended.abort()
    const timer = clock.after(minPositionWaitMs, end)
    if (abortSignal.aborted) end()
    abortSignal.addEventListener('abort', end, { once: true })
    this.#waiting++
    try {
      await catalog.waitForPosition(minPosition, ended.signal)
    } finally {
      this.#waiting--
      timer.cancel()
      abortSignal.removeEventListener('abort', end)
    }
  }
}
