// Reads the head of the log from the primary regularly, which finds changes that no push or notification
// reported.
import type { Clock } from '../base/clock.ts'
import { codeOf } from '../base/errors.ts'
import type { Logger } from '../base/logs/logger.ts'
import { DatastoreUnusable, LoginRefused } from '../datastore/postgres/errors.ts'
import type { EventLog } from './event-log.ts'
import type { Follower } from './follower.ts'

export interface HeadPollerDeps {
  /** Reads the head from the primary, e.g. with a heartbeat. */
  readonly log: Pick<EventLog, 'head'>
  readonly follower: Follower
  /**
   * Time from one reply to the next read. A lower value finds missed changes sooner, at the cost of more
   * small reads.
   */
  readonly intervalMs: number
  readonly clock: Clock
  readonly logger: Logger
}

/** `sinceMs` is on the monotonic clock. */
export interface Reachability {
  readonly reachable: boolean
  readonly sinceMs: number
}

/** Interval while the datastore is unreachable. Bounds how late its recovery is noticed. */
const unreachableIntervalMs = 250

export class HeadPoller {
  readonly #deps: HeadPollerDeps
  readonly #stopping = new AbortController()
  /** Ends the pause that follows the current read. */
  #pause = new AbortController()
  #reachability: Reachability
  /** The error of the last read; undefined if it succeeded. */
  #failure: unknown

  constructor(deps: HeadPollerDeps) {
    this.#deps = deps
    this.#reachability = { reachable: false, sinceMs: deps.clock.monotonic() }
  }

  start(): void {
    void this.#run()
  }

  /** Reads at once, or right after a running read. */
  readNow(): void {
    this.#pause.abort()
  }

  /** Records a successful read by other code. */
  markReachable(): void {
    this.#setReachable(true)
  }

  /** Records that other code has found the datastore unreachable. */
  markUnreachable(error: unknown): void {
    this.#setReachable(false, error)
  }

  /** Returns true if the last read failed because the datastore was unreachable. */
  isUnreachable(): boolean {
    return codeOf(this.#failure) === 'datastore-away'
  }

  /** The error of the last read; undefined if it succeeded. */
  get failure(): unknown {
    return this.#failure
  }

  /** As of the last read; unreachable before the first. */
  reachability(): Reachability {
    return this.#reachability
  }

  /** The result of a running read is ignored. */
  stop(): void {
    this.#stopping.abort()
    this.#pause.abort()
  }

  async #run(): Promise<void> {
    const { clock, intervalMs } = this.#deps
    const { signal } = this.#stopping
    while (!signal.aborted) {
      this.#pause = new AbortController()
      await this.#readHead(signal)
      await clock.sleep(
        this.#reachability.reachable ? intervalMs : Math.min(intervalMs, unreachableIntervalMs),
        this.#pause.signal,
      )
    }
  }

  async #readHead(signal: AbortSignal): Promise<void> {
    const { log, follower } = this.#deps
    const sentAt = follower.applied()
    try {
      const head = await log.head()
      if (signal.aborted) return
      this.#setReachable(true)
      follower.checkHead(sentAt, head)
    } catch (error) {
      if (!signal.aborted) this.#setReachable(false, error)
    }
  }

  #setReachable(reachable: boolean, error?: unknown): void {
    const { clock, logger } = this.#deps
    const before = this.#failure
    const hasChanged = reachable !== this.#reachability.reachable
    // An outage often begins with a connection reset, and a rejected login then needs a different fix, so it
    // is logged too.
    const isNewLoginRejection = error instanceof LoginRefused && !(before instanceof LoginRefused)
    this.#failure = error
    if (hasChanged) this.#reachability = { reachable, sinceMs: clock.monotonic() }
    if (reachable) {
      if (hasChanged) logger.info('the datastore answers')
    } else if (
      error instanceof DatastoreUnusable &&
      !(before instanceof Error && before.message === error.message)
    ) {
      logger.warn('the datastore cannot be used', { error, hint: error.hint })
    } else if (hasChanged || isNewLoginRejection) logger.warn('the datastore does not answer', { error })
    else logger.debug('the datastore still does not answer', { error })
  }
}
