// Keeps a node from serving while it cannot register in its own cluster's datastore.
//
// Invariant: a node that has found that datastore intact and writable, and could not register, serves nothing
// until writes count it and it has every change from before that moment. An outage in between does not lift
// the exclusion, since writes may still have missed this node.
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
  /** Contains no address or user, so responses may contain it. */
  readonly reason: string
  readonly error: unknown
}

/**
 * The number of consecutive rejections after which the node stops serving. A single failure may be a fluke,
 * or a lost race for the name. Each read of the log's head makes one attempt.
 */
const rejectionsMax = 3

export class Exclusion {
  readonly #deps: ExclusionDeps
  #state: Excluded | undefined
  /** The registration has been certain since this time, on the monotonic clock. */
  #countedSinceMs: number | undefined
  /** The number of consecutive rejected registrations. */
  #rejections = 0

  constructor(deps: ExclusionDeps) {
    this.#deps = deps
  }

  /** Undefined while the node may serve. */
  get state(): Excluded | undefined {
    return this.#state
  }

  /**
   * Records a failed registration. Returns true if the node must conclude that it cannot register.
   * @param isRejected  true if the datastore accepts other writes
   */
  recordFailure(isRejected: boolean): boolean {
    this.#rejections = isRejected ? this.#rejections + 1 : 0
    return this.#rejections >= rejectionsMax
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
    if (hasLease) this.#rejections = 0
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
