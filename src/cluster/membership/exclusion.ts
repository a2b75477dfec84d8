// Keeps a node from serving while it cannot register in its own cluster's datastore.
//
// Invariant: a node that has found that datastore whole and writable, and could not register, serves nothing
// until writes count it and it has every change from before that moment. An outage in between ends nothing,
// since the node knows that writes may have missed it.
import type { Clock } from '../../base/clock.ts'
import { describeError } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Deadline } from '../../base/threads/deadline.ts'
import { DatastoreUnusable } from '../../datastore/postgres/errors.ts'

export interface ExclusionDeps {
  /** Shared with the workers. */
  readonly deadline: Deadline
  readonly clock: Clock
  readonly logger: Logger
}

export interface Excluded {
  /** Names no address or user, so responses may contain it. */
  readonly reason: string
  readonly error: unknown
}

/** A single failure may be chance, or a lost race for the name. Each read of the head makes an attempt. */
const refusalsMax = 3

export class Exclusion {
  readonly #deps: ExclusionDeps
  #state: Excluded | undefined
  /** The registration has been certain since this time, on the monotonic clock. */
  #countedSinceMs: number | undefined
  /** In a row. */
  #refusals = 0

  constructor(deps: ExclusionDeps) {
    this.#deps = deps
  }

  /** Undefined while the node may serve. */
  get state(): Excluded | undefined {
    return this.#state
  }

  /**
   * Records a failed registration. Returns true if the node must take it that it cannot register.
   * @param isRefused  true if the datastore takes other writes
   */
  recordFailure(isRefused: boolean): boolean {
    this.#refusals = isRefused ? this.#refusals + 1 : 0
    return this.#refusals >= refusalsMax
  }

  /** @param error  why the node cannot register */
  begin(error: unknown): void {
    const { deadline, logger } = this.#deps
    deadline.setBarred(true)
    this.#countedSinceMs = undefined
    if (!this.#state || describeError(this.#state.error) !== describeError(error))
      logger.error('this node cannot register, and serves nothing', { error })
    const cause = error instanceof DatastoreUnusable ? `: ${error.message}` : ''
    this.#state = { reason: `this node cannot register${cause}`, error }
  }

  onLease(hasLease: boolean): void {
    if (hasLease) this.#refusals = 0
    this.#countedSinceMs = hasLease ? (this.#countedSinceMs ?? this.#deps.clock.monotonic()) : undefined
  }

  /** @param asOfMs  the node has all changes up to this time, on the monotonic clock; see `Freshness` */
  onFreshness(asOfMs: number | undefined): void {
    if (asOfMs !== undefined && this.#countedSinceMs !== undefined && asOfMs > this.#countedSinceMs)
      this.end()
  }

  end(): void {
    if (!this.#state) return
    this.#state = undefined
    this.#deps.deadline.setBarred(false)
    this.#deps.logger.info('this node is counted again')
  }
}
