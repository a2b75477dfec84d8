// Applies rate limits using the Redis counters and the node's records of them (known-counts.ts).
import { type PerPeriod, periods, perPeriod, windowEndsAt } from '../../../base/calendar.ts'
import type { Ask, Counting, Tally } from '../../api/host.ts'
import type { KnownCount, NodeHost } from '../../api/shipped.ts'
import { counterOf } from './cluster-counters.ts'
import { estimateOf, type KnownCounts } from './known-counts.ts'

type Host = Pick<NodeHost, 'clock' | 'pluginCounters'>
type Records = readonly (KnownCount | undefined)[]

export class KnownCounting implements Counting {
  readonly store: Counting
  readonly #host: Host
  readonly #known: KnownCounts
  readonly #isTolerant: boolean

  /** @param isTolerant  decides by the known counts while the store fails, instead of failing too */
  constructor(host: Host, store: Counting, known: KnownCounts, isTolerant: boolean) {
    this.#host = host
    this.store = store
    this.#known = known
    this.#isTolerant = isTolerant
  }

  take(ask: Ask): Tally | Promise<Tally> {
    const at = this.#host.clock.now()
    const counter = counterOf(ask)
    const { cost = 1 } = ask
    const records = this.#known.reserve(counter, at, cost)
    if (records) return this.#takeReserved(ask, at, records)
    // The node's calls alone use up a limit, but the store may have been reset since.
    return this.#read({ ...ask, ahead: true }, at, (used) => {
      const shortest = periods.find((period) => ask.limits[period]) ?? 'year'
      const isInWindow = this.#host.clock.now() < windowEndsAt(shortest, at)
      const freed = isInWindow && this.#known.reserve(counter, at, cost)
      return freed ? this.#takeReserved(ask, at, freed) : { counted: false, used }
    })
  }

  read(ask: Ask): PerPeriod<number> | Promise<PerPeriod<number>> {
    return this.#read(ask, this.#host.clock.now(), (used) => used)
  }

  add(ask: Ask, times: number, at = this.#host.clock.now()): void {
    this.#known.add(counterOf(ask), at, times)
    this.store.add(ask, times, at)
  }

  /** @param records  include the request */
  #takeReserved(ask: Ask, at: number, records: Records): Tally | Promise<Tally> {
    const { cost = 1, limits } = ask
    const used = countsOf(records, estimateOf)
    const fits = periods.every((period) => used[period] <= Math.ceil(limits[period] ?? Infinity))
    const passesAlone = this.#isTolerant && fits
    const giveBack = () => this.#known.add(counterOf(ask), at, -cost)
    const follow = (tally: Tally) => {
      if (!tally.counted) giveBack()
      return tally
    }
    const shared = this.store.take({ ...ask, failsClosed: !passesAlone })
    if (!(shared instanceof Promise)) return follow(shared)
    return shared.then(follow, (error) => {
      if (passesAlone) {
        this.#host.pluginCounters?.add('uncountedRequests')
        return { counted: true, used }
      }
      giveBack()
      if (!this.#isTolerant) throw error
      return { counted: false, used: countsOf(records, (record) => estimateOf(record) - cost) }
    })
  }

  #read<T>(ask: Ask, at: number, use: (used: PerPeriod<number>) => T | Promise<T>): T | Promise<T> {
    const records = () => this.#known.read(counterOf(ask), at)
    const withOwed = (stored: PerPeriod<number>) => {
      const passed = countsOf(records(), (record) => record.passed)
      return use(perPeriod(periods.map((period) => Math.max(stored[period], passed[period]))))
    }
    const stored = this.store.read(ask)
    if (!(stored instanceof Promise)) return withOwed(stored)
    return stored.then(withOwed, (error) => {
      if (!this.#isTolerant) throw error
      return use(countsOf(records(), estimateOf))
    })
  }
}

function countsOf(records: Records, countOf: (record: KnownCount) => number): PerPeriod<number> {
  return perPeriod(records.map((record) => (record ? Math.max(0, countOf(record)) : 0)))
}
