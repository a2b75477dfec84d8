// Propagates a repair to all nodes. A node that has found rows which differ from Postgres without a matching
// event appends a `check` event to the log. Every node that applies it compares that table with Postgres,
// including a node that is stopped at the time.
import { backoffMs } from '../base/backoff.ts'
import type { Clock, Timer } from '../base/clock.ts'
import type { Logger } from '../base/logs/logger.ts'
import type { Random } from '../base/random.ts'

export interface RepairAnnouncerDeps {
  /** Appends the event, or has a control plane do so. */
  readonly announce: (table: string) => Promise<unknown>
  readonly isLarge: (table: string) => boolean
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

/**
 * As with the checks after a node joins, all nodes together cause at most one check of a table in this time.
 */
const checkGapMs = { small: 1000, large: 3_600_000 }

/** Many nodes can find the same difference at once. The first event makes the others unnecessary. */
const jitterMs = 1000

/** An announcement is repeated until this node has applied an event. */
const retry = { initialMs: 5000, maxMs: 60_000 }

export class RepairAnnouncer {
  readonly #deps: RepairAnnouncerDeps
  /** The timers of pending announcements, by table. */
  readonly #pending = new Map<string, Timer>()
  /** The time of the last event, by table. */
  readonly #checkedAtMs = new Map<string, number>()
  #isStopped = false

  constructor(deps: RepairAnnouncerDeps) {
    this.#deps = deps
  }

  /**
   * The tables whose event has not been appended yet. The node's local copy on disk stores them, since the
   * difference can no longer be detected after the repair.
   */
  get pending(): readonly string[] {
    return [...this.#pending.keys()]
  }

  /** Must not be called for a difference that a `check` event has made this node find. */
  onDifference(table: string): void {
    const { isLarge, clock, random } = this.#deps
    if (this.#pending.has(table) || this.#isStopped) return
    const gapMs = isLarge(table) ? checkGapMs.large : checkGapMs.small
    const leftMs = (this.#checkedAtMs.get(table) ?? Number.NEGATIVE_INFINITY) + gapMs - clock.monotonic()
    this.#schedule(table, Math.max(0, leftMs) + jitterMs * random.fraction(), 0)
  }

  /** Records an applied event. It is newer than every read in which this node has found a difference. */
  onCheck(table: string): void {
    this.#pending.get(table)?.cancel()
    this.#pending.delete(table)
    this.#checkedAtMs.set(table, this.#deps.clock.monotonic())
  }

  stop(): void {
    this.#isStopped = true
    for (const timer of this.#pending.values()) timer.cancel()
  }

  #schedule(table: string, waitMs: number, attempt: number): void {
    const { announce, clock, random, logger } = this.#deps
    const timer = clock.after(waitMs, async () => {
      await announce(table).catch((error) => logger.debug('repair not announced', { table, error }))
      if (this.#pending.get(table) !== timer || this.#isStopped) return
      this.#schedule(table, retry.initialMs + backoffMs(attempt, retry, random), attempt + 1)
    })
    this.#pending.set(table, timer)
  }
}
