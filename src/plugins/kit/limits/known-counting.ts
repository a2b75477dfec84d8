// Applies rate limits using the counters in a store and the node's records of them (known-counts.ts).
import { type PerPeriod, periods, perPeriod } from '../../../base/calendar.ts'
import { usedOf, type WindowCount } from '../../../base/window-count.ts'
import type { Correcting, Correction } from '../../api/correcting.ts'
import type { Ask, Counting, Tally } from '../../api/host.ts'
import type { NodeHost, WindowAsk, WindowCounting, WindowTally } from '../../api/shipped.ts'
import type { Counter } from './batch.ts'
import { ClusterCounters, counterOf } from './cluster-counters.ts'
import type { KnownCount, KnownCounts } from './known-counts.ts'
import { higherOf, windowCounterOf } from './window-batch.ts'

type Host = Pick<NodeHost, 'pluginCounters'>

/** The steps of a decision that differ between calendar periods and windows of any size. */
interface Steps<T> {
  take(failsClosed: boolean): T | Promise<T>
  /** Reads the store. The result makes a refusal from the node's own calls, since headers need all limits. */
  read(): Promise<(passed: KnownCount['passed']) => T>
  /** Returns the decision that the node has made without the store. */
  alone(counted: boolean, estimate: KnownCount['estimate']): T
}

/**
 * Returns `store` itself if it keeps no records, as outside of a node.
 * @param isTolerant  decides by the known counts while the store fails, instead of failing too
 */
export function withKnownCounts<T>(host: Host, store: T, isTolerant: boolean): T | KnownCounting {
  return store instanceof ClusterCounters && store.known
    ? new KnownCounting(host, store, store.known, isTolerant)
    : store
}

class KnownCounting implements Counting, WindowCounting, Correcting {
  readonly store: ClusterCounters
  readonly #host: Host
  readonly #known: KnownCounts
  readonly #isTolerant: boolean

  constructor(host: Host, store: ClusterCounters, known: KnownCounts, isTolerant: boolean) {
    this.#host = host
    this.store = store
    this.#known = known
    this.#isTolerant = isTolerant
  }

  take(ask: Ask): Tally | Promise<Tally> {
    return this.#take<Tally>(counterOf(ask), ask.cost ?? 1, {
      take: (failsClosed) => this.store.take({ ...ask, failsClosed }),
      read: async () => {
        const stored = await this.store.read({ ...ask, ahead: true })
        return (passed) => ({ counted: false, used: periodsOf(passed, stored) })
      },
      alone: (counted, estimate) => ({ counted, used: periodsOf(estimate) }),
    })
  }

  takeWindows(ask: WindowAsk): WindowTally | Promise<WindowTally> {
    return this.#take<WindowTally>(windowCounterOf(ask), ask.cost ?? 1, {
      take: (failsClosed) => this.store.takeWindows({ ...ask, failsClosed }),
      read: async () => {
        const stored = await this.store.readWindows(ask.penalizes ? ask : { ...ask, ahead: true })
        return (passed) => ({ counted: false, counts: higherOf(passed, stored), stored })
      },
      alone: (counted, counts) => ({ counted, counts, isEstimate: true }),
    })
  }

  read(ask: Ask): PerPeriod<number> | Promise<PerPeriod<number>> {
    return this.#read(counterOf(ask), () => this.store.read(ask), periodsOf)
  }

  readWindows(ask: WindowAsk): readonly WindowCount[] | Promise<readonly WindowCount[]> {
    return this.#read(windowCounterOf(ask), () => this.store.readWindows(ask), higherOf)
  }

  add(ask: Ask, times: number, at = this.store.clock.now()): void {
    this.#known.add(counterOf(ask), at, times)
    this.store.add(ask, times, at)
  }

  addWindows(ask: WindowAsk, times: number, at = this.store.clock.now()): void {
    this.#known.add(windowCounterOf(ask), at, times)
    this.store.addWindows(ask, times, at)
  }

  correct(ask: Ask, correction: Correction): Promise<void> {
    return this.store.correct(ask, correction)
  }

  correctWindows(ask: WindowAsk, correction: Correction): Promise<void> {
    return this.store.correctWindows(ask, correction)
  }

  #take<T extends { counted: boolean }>(counter: Counter, cost: number, steps: Steps<T>) {
    const at = this.store.clock.now()
    const reserved = this.#known.reserve(counter, at, cost)
    if (reserved) return this.#takeReserved(counter, at, cost, reserved, steps)
    // The node's calls alone use up a limit, but the store may have been reset since.
    const before = this.#known.read(counter, at)
    return steps.read().then(
      (refuse) => {
        const { isCurrent, passed } = this.#known.read(counter, at)
        const freed = isCurrent && this.#known.reserve(counter, at, cost)
        if (freed) return this.#takeReserved(counter, at, cost, freed, steps)
        return refuse(isCurrent ? passed : before.passed)
      },
      (error) => {
        if (!this.#isTolerant) throw error
        return steps.alone(false, before.estimate)
      },
    )
  }

  /** @param estimate  includes the request */
  #takeReserved<T extends { counted: boolean }>(
    counter: Counter,
    at: number,
    cost: number,
    { estimate }: KnownCount,
    steps: Steps<T>,
  ): T | Promise<T> {
    const fits = estimate.every((count, i) => usedOf(count) <= Math.ceil(counter.limits[i] ?? Infinity))
    const passesAlone = this.#isTolerant && fits
    const follow = (tally: T) => {
      if (!tally.counted) this.#known.add(counter, at, -cost)
      return tally
    }
    const shared = steps.take(!passesAlone)
    if (!(shared instanceof Promise)) return follow(shared)
    return shared.then(follow, (error) => {
      if (passesAlone) {
        this.#host.pluginCounters?.add('uncountedRequests')
        return steps.alone(true, estimate)
      }
      const without = estimate.map((count) => ({ ...count, current: Math.max(0, count.current - cost) }))
      const refusal = follow(steps.alone(false, without))
      if (!this.#isTolerant) throw error
      return refusal
    })
  }

  /** @param combine  returns the higher of the node's counts and those of the store */
  #read<T>(
    counter: Counter,
    read: () => T | Promise<T>,
    combine: (known: readonly WindowCount[], stored?: T) => T,
  ): T | Promise<T> {
    const at = this.store.clock.now()
    const before = this.#known.read(counter, at)
    // Responses go on during the wait, but a later window is not that of this request.
    const latest = () => {
      const known = this.#known.read(counter, at)
      return known.isCurrent ? known : before
    }
    const stored = read()
    if (!(stored instanceof Promise)) return combine(before.passed, stored)
    return stored.then(
      (counts) => combine(latest().passed, counts),
      (error) => {
        if (!this.#isTolerant) throw error
        return combine(latest().estimate)
      },
    )
  }
}

function periodsOf(known: readonly WindowCount[], stored?: PerPeriod<number>): PerPeriod<number> {
  return perPeriod(periods.map((period, i) => Math.max(known[i]?.current ?? 0, stored?.[period] ?? 0)))
}
