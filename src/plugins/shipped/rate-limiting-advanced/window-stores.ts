// Counts in the store that a configuration names, and in the node's own count beside it.
import { roomOf, usedOf, type WindowCount, withAdded } from '../../../base/window-count.ts'
import { andThen } from '../../api/plugin.ts'
import type { NodeHost, WindowAsk, WindowCounting, WindowTally } from '../../api/shipped.ts'
import { sharedOrOwn } from '../../kit/limits/own-count.ts'
import { RedisCounters, redisNameOf } from '../../kit/limits/redis-counters.ts'
import { countWindowsInRedis } from './redis-windows.ts'
import { strategyOf, type WindowConfig } from './window-fields.ts'

export class WindowStores {
  readonly #host: NodeHost
  readonly #redis: RedisCounters

  constructor(host: NodeHost) {
    this.#host = host
    this.#redis = new RedisCounters(host, () => countWindowsInRedis)
  }

  /** @param penalizes  counts a refused request too, in the windows that have refused it */
  take(ask: WindowAsk, config: WindowConfig, penalizes: boolean): WindowTally | Promise<WindowTally> {
    const { local } = this.#counters
    const store = this.#storeOf(config)
    const ownAsk = ownAskOf(ask, config)
    const own = local.takeWindows(ownAsk)
    const at = this.#host.clock.now()
    /** The store's counts for a request that the node's own count has refused. */
    let stored: readonly WindowCount[] | undefined
    const decision = !store
      ? own
      : sharedOrOwn<WindowTally>(this.#host, own, {
          take: () => store.takeWindows({ ...ask, failsClosed: false }),
          refuse: () =>
            andThen(store.readWindows(penalizes ? ask : { ...ask, ahead: true }), (counts) => {
              stored = counts
              return refusalWith(higherOf(own.counts, counts))
            }),
          giveBack: () => local.addWindows(ownAsk, -1, at),
        })
    if (!penalizes) return decision
    return andThen(decision, (tally) => {
      if (tally.counted) return tally
      const penalty = usedUpOf(ask, tally.counts)
      local.addWindows({ ...ownAsk, windows: penalty.windows }, 1, at)
      // While the store has room, earlier requests are still on their way, and a penalty would take their
      // place.
      const shared = stored ? usedUpOf(ask, stored) : penalty
      if (shared.windows.length > 0) store?.addWindows(shared, 1, at)
      // `Retry-After` must allow for the penalty, and for those of the client's concurrent requests.
      const refusal = withPenalty(tally, penalty, [])
      if (!store || tally === own || ask.ahead || shared.windows.length === 0) return refusal
      return Promise.resolve(store.readWindows(shared)).then(
        (counts) => withPenalty(tally, penalty, counts),
        () => refusal,
      )
    })
  }

  async read(ask: WindowAsk, config: WindowConfig): Promise<readonly WindowCount[]> {
    const own = this.#counters.local.readWindows(ownAskOf(ask, config))
    try {
      return higherOf((await this.#storeOf(config)?.readWindows(ask)) ?? own, own)
    } catch {
      return own
    }
  }

  stop(): Promise<void> {
    return this.#redis.stop()
  }

  /** Returns undefined if each node counts for itself. */
  #storeOf(config: WindowConfig): WindowCounting | undefined {
    const strategy = strategyOf(config)
    if (strategy === 'local') return undefined
    return strategy === 'redis' ? this.#redis.of(config) : this.#counters.cluster
  }

  get #counters(): NonNullable<NodeHost['windowCounters']> {
    if (!this.#host.windowCounters) throw new TypeError('rate-limiting-advanced runs only in a node')
    return this.#host.windowCounters
  }
}

export function hasPassed({ counted, counts }: WindowTally, { windows }: WindowAsk): boolean {
  return counted && roomOf(counts, windows) >= 0
}

/** Plugins with one namespace share their counts only if they also have the same store. */
function ownAskOf(ask: WindowAsk, config: WindowConfig): WindowAsk {
  const strategy = strategyOf(config)
  if (strategy === 'local') return ask
  return { ...ask, key: `${strategy === 'redis' ? redisNameOf(config) : strategy} ${ask.key}` }
}

/** Returns the ask for the windows without room. */
function usedUpOf(ask: WindowAsk, counts: readonly WindowCount[]): WindowAsk {
  return { ...ask, windows: ask.windows.filter(({ limit }, i) => usedOf(counts[i] as WindowCount) >= limit) }
}

function refusalWith(counts: readonly WindowCount[]): WindowTally {
  return { counted: false, counts }
}

/** Returns for each size of `counts` the count that allows fewer requests. */
function higherOf(counts: readonly WindowCount[], others: readonly WindowCount[]): WindowCount[] {
  return counts.map((count) => {
    const other = others.find(({ seconds }) => seconds === count.seconds)
    return other && usedOf(other) > usedOf(count) ? other : count
  })
}

/** @param stored  the counts that the store has after the penalty, if it was asked */
function withPenalty(
  { counts }: WindowTally,
  { windows }: WindowAsk,
  stored: readonly WindowCount[],
): WindowTally {
  const isPenalized = (count: WindowCount) => windows.some(({ seconds }) => seconds === count.seconds)
  const penalized = counts.flatMap((count) => withAdded([count], Number(isPenalized(count))))
  return refusalWith(higherOf(penalized, stored))
}
