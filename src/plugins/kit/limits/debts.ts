// What a worker owes a store: for each counter and window, the calls that it has counted and not yet sent.
import { periods, windowStartsAt } from '../../../base/calendar.ts'
import { partMsOf } from '../../../base/window-count.ts'
import type { Counter } from './batch.ts'

/**
 * Counters with debts, at about 500 bytes each. Only an outage gathers so many, and the node's known counts
 * still have the calls of further ones.
 */
export const debtorsMax = 50_000

export interface Debt {
  /** When the first of the calls arose, by the store's clock. */
  at: number
  /** Negative if the store has counted calls that were refused. */
  times: number
  /** The requests behind `times` that the metric of uncounted requests does not have yet. */
  unreported: number
}

export class Debts {
  readonly #debtors = new Map<string, { readonly counter: Counter; debts: Debt[] }>()

  /** The number of counters with debts. */
  get size(): number {
    return this.#debtors.size
  }

  /** Returns false if there is no room for the debt. */
  add(key: string, counter: Counter, debt: Debt, now: number): boolean {
    const debtor = this.#debtors.get(key)
    if (debtor) debtor.debts = merged(counter, [...debtor.debts, debt], now)
    else if (this.size < debtorsMax) this.#debtors.set(key, { counter, debts: [debt] })
    else return false
    return true
  }

  /** Removes the debts of a counter, and returns those that a limit still reads. */
  take(key: string, now: number): Debt[] {
    const debtor = this.#debtors.get(key)
    this.#debtors.delete(key)
    return debtor ? merged(debtor.counter, debtor.debts, now) : []
  }

  /** Yields the counters with debts, the longest-standing first. */
  *counters(): Generator<readonly [key: string, Counter]> {
    for (const [key, { counter }] of this.#debtors) yield [key, counter]
  }

  /** Returns the calls that a counter owes for `at` and later. */
  timesSince(key: string, at: number): number {
    const debts = this.#debtors.get(key)?.debts ?? []
    return debts.reduce((sum, debt) => sum + (debt.at >= at ? debt.times : 0), 0)
  }
}

/** Joins the debts of each slot, so that a counter has a few however long an outage lasts. */
function merged(counter: Counter, debts: readonly Debt[], now: number): Debt[] {
  const slots: number[] = []
  const joined: Debt[] = []
  for (const debt of debts) {
    const slot = slotOf(counter, debt.at, now)
    if (slot === undefined) continue
    const other = joined[slots.indexOf(slot)]
    if (other) {
      other.at = Math.min(other.at, debt.at)
      other.times += debt.times
      other.unreported += debt.unreported
    } else {
      slots.push(slot)
      joined.push(debt)
    }
  }
  return joined.filter(({ times }) => times !== 0)
}

/**
 * Returns the start of the span around `at` within which no limit tells calls apart at `now`: they lie in the
 * same windows, or parts of sliding windows. Returns undefined if no limit reads a call of `at` any more.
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
