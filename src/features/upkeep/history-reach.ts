// How far back the history reaches, for `troop status` and the metrics. It asks Postgres only when one of
// them is read.
import { type Clock, waitAtMost } from '../../base/clock.ts'
import type { Reach } from '../../reports/reach.ts'

export interface HistoryReachDeps {
  /** Returns undefined on a data plane. */
  readonly read: () => Promise<Reach | undefined>
  readonly isAway: () => boolean
  readonly clock: Clock
}

/** A slow Postgres must not hold up a scrape. Its late answer serves the next one. */
const answerLimitMs = 250

export class HistoryReach {
  readonly #deps: HistoryReachDeps
  #known: Reach | undefined
  #reading: Promise<void> | undefined

  constructor(deps: HistoryReachDeps) {
    this.#deps = deps
  }

  /**
   * Returns the last known value if Postgres does not answer in time; undefined if there is no such value.
   */
  async read(): Promise<Reach | undefined> {
    const { isAway, clock } = this.#deps
    if (isAway()) return this.#known
    this.#reading ??= this.#refresh()
    await waitAtMost(clock, answerLimitMs, this.#reading)
    return this.#known
  }

  async #refresh(): Promise<void> {
    // HeadPoller reports the faults of the datastore.
    this.#known = await this.#deps.read().catch(() => this.#known)
    this.#reading = undefined
  }
}
