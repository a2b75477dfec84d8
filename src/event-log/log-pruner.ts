// Deletes old events from the log, in small steps. A node whose position was deleted performs a full reload.
// Only the oldest events can be deleted: each digest depends on the event before it, and nodes rely on
// positions without gaps to verify that they have missed nothing.
import type { Clock } from '../base/clock.ts'
import { codeOf } from '../base/errors.ts'
import type { Logger } from '../base/logs/logger.ts'
import { every, type Loop } from '../base/loop.ts'
import type { Random } from '../base/random.ts'

/** An event is deleted if it exceeds either limit and no node needs it. */
export interface Retention {
  /** Maximum age in days of 24 hours, by the database's clock. Can be fractional. */
  readonly keepDays: number
  /** Number of newest events that are kept. */
  readonly keepEvents: number
}

export interface PrunableLog {
  /**
   * Deletes the oldest unneeded events, in complete transactions unless one is too large to be read at once.
   *
   * @param eventsMax  limit, which a single transaction may exceed
   * @returns the number of deleted events; 0 if there are none, or if another node is pruning
   * @throws {DatastoreAway} {DatastoreError} the events may have been deleted anyway
   */
  prune(retention: Retention, eventsMax: number): Promise<number>
}

export interface LogPrunerDeps {
  readonly log: PrunableLog
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

/** Average time between two rounds. A round without events to delete reads a few rows. */
const intervalMs = 60_000

/** Limit per step, which takes about ten milliseconds. */
const stepEvents = 5000

/**
 * Waits this many times as long as the last step took, so pruning takes a tenth of one connection's time at
 * most. A step that meets another node's step deletes nothing and ends the round, so parallel rounds soon
 * become one.
 */
const cooldownFactor = 9

/** The pruner waits at least this long between steps, so it deletes at most 50,000 events per second. */
const cooldownMinMs = 100

export class LogPruner {
  readonly loop: Loop
  readonly #deps: LogPrunerDeps
  #retention: Retention
  #eventsPruned = 0

  constructor(deps: LogPrunerDeps, retention: Retention) {
    this.#deps = deps
    this.#retention = retention
    // The pause has a random part, so that nodes that start together do not prune together.
    const pauseMs = () => intervalMs * (0.5 + deps.random.fraction())
    this.loop = every(deps.clock, (signal) => this.#pruneDue(signal).then(pauseMs), pauseMs)
  }

  /** Changes the limits and starts a round. */
  setRetention(retention: Retention): void {
    this.#retention = retention
    this.loop.wake()
  }

  get eventsPruned(): number {
    return this.#eventsPruned
  }

  async #pruneDue(signal: AbortSignal): Promise<void> {
    const { log, clock, logger } = this.#deps
    const before = this.#eventsPruned
    try {
      while (!signal.aborted) {
        const startMs = clock.monotonic()
        const removed = await log.prune(this.#retention, stepEvents)
        if (removed === 0) break
        this.#eventsPruned += removed
        await clock.sleep(Math.max(cooldownMinMs, (clock.monotonic() - startMs) * cooldownFactor), signal)
      }
    } catch (error) {
      // HeadPoller reports an unreachable datastore.
      if (codeOf(error) === 'datastore-away') logger.debug('log not pruned', { error })
      else if (!signal.aborted) logger.warn('log not pruned', { error })
    }
    if (this.#eventsPruned > before) logger.debug('log pruned', { events: this.#eventsPruned - before })
  }
}
