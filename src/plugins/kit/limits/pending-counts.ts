// A worker's pending rate limit counts: for each counter and window, the calls (client requests) that it has
// admitted and not yet sent to the store.
import { periods, windowStartsAt } from '../../../base/calendar.ts'
import { partMsOf } from '../../../base/window-count.ts'
import type { Counter } from './batch.ts'

/**
 * The maximum number of counters with pending counts, at about 500 bytes each. Only an outage accumulates so
 * many, and the node's known counts still include the calls of further counters.
 */
export const pendingCountersMax = 50_000

export interface PendingCount {
  /** When the first of the calls was made, by the store's clock. */
  at: number
  /** The number of calls. Negative if the store has counted calls that were rejected. */
  times: number
  /** The requests behind `times` that the metric of uncounted requests does not have yet. */
  unreported: number
}

export class PendingCounts {
  readonly #byCounter = new Map<string, { readonly counter: Counter; counts: PendingCount[] }>()

  /** The number of counters with pending counts. */
  get size(): number {
    return this.#byCounter.size
  }

  /**
   * Returns false if `pendingCountersMax` counters already have pending counts, and this is a further one.
   */
  add(key: string, counter: Counter, count: PendingCount, now: number): boolean {
    const entry = this.#byCounter.get(key)
    if (entry) entry.counts = merged(counter, [...entry.counts, count], now)
    else if (this.size < pendingCountersMax) this.#byCounter.set(key, { counter, counts: [count] })
    else return false
    return true
  }

  /** Removes the pending counts of a counter, and returns those that still affect a limit. */
  take(key: string, now: number): PendingCount[] {
    const entry = this.#byCounter.get(key)
    this.#byCounter.delete(key)
    return entry ? merged(entry.counter, entry.counts, now) : []
  }

  /** Yields the counters with pending counts, oldest first. */
  *counters(): Generator<readonly [key: string, Counter]> {
    for (const [key, { counter }] of this.#byCounter) yield [key, counter]
  }

  /** Returns a counter's pending calls for `at` and later. */
  timesSince(key: string, at: number): number {
    const counts = this.#byCounter.get(key)?.counts ?? []
    return counts.reduce((sum, count) => sum + (count.at >= at ? count.times : 0), 0)
  }
}

/**
 * Merges the pending counts of each time slot, so that a counter has only a few however long an outage lasts.
 */
function merged(counter: Counter, counts: readonly PendingCount[], now: number): PendingCount[] {
  const slots: number[] = []
  const joined: PendingCount[] = []
  for (const count of counts) {
    const slot = slotOf(counter, count.at, now)
    if (slot === undefined) continue
    const other = joined[slots.indexOf(slot)]
    if (other) {
      other.at = Math.min(other.at, count.at)
      other.times += count.times
      other.unreported += count.unreported
    } else {
      slots.push(slot)
      joined.push(count)
    }
  }
  return joined.filter(({ times }) => times !== 0)
}

/**
 * Returns the start of the time slot around `at`. At `now`, no limit distinguishes calls within a slot: they
 * lie in the same windows, or in the same buckets of sliding windows. Returns undefined if a call made at
 * `at` no longer affects any limit.
 */
export function slotOf({ limits, sizes, slides }: Counter, at: number, now = at): number | undefined {
  if (sizes) {
    const starts = sizes.flatMap((seconds) => {
      const age = Math.floor(now / (seconds * 1000)) - Math.floor(at / (seconds * 1000))
      const stepMs = slides ? partMsOf(seconds) : seconds * 1000
      return age > (slides ? 1 : 0) ? [] : Math.floor(at / stepMs) * stepMs
    })
    return starts.length > 0 ? Math.max(...starts) : undefined
  }
  // A custom plugin can count without a limit, and read any period.
  const readsAll = limits.every((limit) => limit === null)
  const shortest = periods.find(
    (period, i) => (readsAll || limits[i] !== null) && windowStartsAt(period, now) <= at,
  )
  return shortest && windowStartsAt(shortest, at)
}
