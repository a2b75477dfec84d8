// A worker's copy of one cluster counter: the last result from the datastore, plus the calls (client
// requests) that were admitted since.
import { type PerPeriod, periods, perPeriod } from '../../../base/calendar.ts'
import { type WindowCount, windowAfter, withAdded } from '../../../base/window-count.ts'
import type { Counter, CountRequest, CountResult } from './batch.ts'
import { windowCountsOf } from './window-batch.ts'

export class CachedCounts {
  readonly counter: Counter
  readonly requestedAtMs: number
  readonly #leftMs: readonly number[]
  readonly #used: readonly number[]
  #passedSince: number

  /**
   * @param requestedAtMs  monotonic time of the request. Windows are measured from here instead of the
   *   response, so that they may seem to end too early but never too late.
   * @param since      calls that have passed and are not part of the result
   */
  constructor(counter: Counter, { used, leftMs }: CountResult, requestedAtMs: number, since: number) {
    this.counter = counter
    this.requestedAtMs = requestedAtMs
    this.#leftMs = leftMs
    this.#used = used
    this.#passedSince = since
  }

  ageMs(nowMs: number): number {
    return nowMs - this.requestedAtMs
  }

  /** True if a limit cannot fit `cost` further calls. */
  isLimitReached(limits: CountRequest['limits'], nowMs: number, cost = 1): boolean {
    return limits.some((limit, i) => limit !== null && this.#usedIn(i, nowMs) + cost > Math.ceil(limit))
  }

  /** True if every window that has a limit is still the window that the datastore reported. */
  covers(limits: CountRequest['limits'], nowMs: number): boolean {
    return limits.every((limit, i) => limit === null || this.#isCurrent(i, nowMs))
  }

  used(nowMs: number): PerPeriod<number> {
    return perPeriod(periods.map((_, i) => this.#usedIn(i, nowMs)))
  }

  /** Returns the counts of a counter with window `sizes`. They are valid only while `covers` is true. */
  windowCounts(sizes: readonly number[], nowMs: number): WindowCount[] {
    const counts = windowCountsOf(sizes, { used: this.#used, leftMs: this.#leftMs })
    return withAdded(
      counts.map((count) => windowAfter(count, this.ageMs(nowMs))),
      this.#passedSince,
    )
  }

  add(times: number): void {
    this.#passedSince += times
  }

  #usedIn(i: number, nowMs: number): number {
    return this.#isCurrent(i, nowMs) ? (this.#used[i] as number) + this.#passedSince : 0
  }

  #isCurrent(i: number, nowMs: number): boolean {
    return this.ageMs(nowMs) < (this.#leftMs[i] as number)
  }
}
