// Counts in the store that a configuration names, and by the node's own count while that store is away.
import { roomOf, usedOf, type WindowCount } from '../../../base/window-count.ts'
import type { NodeHost, WindowAsk, WindowCounting, WindowTally } from '../../api/shipped.ts'
import { RedisCounters } from '../../kit/limits/redis-counters.ts'
import { countWindowsInRedis } from './redis-windows.ts'
import { strategyOf, type WindowConfig } from './window-fields.ts'

export class WindowStores {
  readonly #host: NodeHost
  readonly #redis: RedisCounters

  constructor(host: NodeHost) {
    this.#host = host
    this.#redis = new RedisCounters(host, countWindowsInRedis)
  }

  /** @param penalizes  counts a refused request too, in the windows that have refused it */
  take(ask: WindowAsk, config: WindowConfig, penalizes: boolean): WindowTally | Promise<WindowTally> {
    const { local } = this.#counters
    const store = this.#storeOf(config)
    // A worker that counts ahead learns late of the node's other workers, but the node's own count has their
    // requests.
    const decidesAlone = store === local || (ask.ahead && roomOf(local.readWindows(ask), ask.windows) < 1)
    return decidesAlone ? this.#takeLocal(ask, penalizes) : this.#takeShared(store, ask, penalizes)
  }

  async read(ask: WindowAsk, config: WindowConfig): Promise<readonly WindowCount[]> {
    try {
      return await this.#storeOf(config).readWindows(ask)
    } catch {
      return this.#counters.local.readWindows(ask)
    }
  }

  stop(): Promise<void> {
    return this.#redis.stop()
  }

  #takeLocal(ask: WindowAsk, penalizes: boolean): WindowTally {
    const { local } = this.#counters
    const tally = local.takeWindows(ask)
    if (tally.counted || !penalizes) return tally
    return withPenalty(tally, local.takeWindows(penaltyOf(ask, tally)))
  }

  async #takeShared(store: WindowCounting, ask: WindowAsk, penalizes: boolean): Promise<WindowTally> {
    try {
      const tally = await store.takeWindows(ask)
      if (!tally.counted) return penalizes ? await this.#penalizeShared(store, ask, tally) : tally
      // The node counts along, so that an outage does not begin with a new allowance.
      this.#counters.local.takeWindows(withoutLimits(ask))
      return tally
    } catch {
      // The store's counters have logged the cause.
      const tally = this.#takeLocal(ask, penalizes)
      if (tally.counted) this.#host.pluginCounters?.add('uncountedRequests')
      return tally
    }
  }

  async #penalizeShared(store: WindowCounting, ask: WindowAsk, refusal: WindowTally): Promise<WindowTally> {
    const penalty = penaltyOf(ask, refusal)
    try {
      this.#counters.local.takeWindows(penalty)
      return withPenalty(refusal, await store.takeWindows(penalty))
    } catch {
      // The refusal holds even if its penalty is lost.
      return refusal
    }
  }

  #storeOf(config: WindowConfig): WindowCounting {
    const strategy = strategyOf(config)
    return strategy === 'redis' ? this.#redis.of(config) : this.#counters[strategy]
  }

  get #counters(): NonNullable<NodeHost['windowCounters']> {
    if (!this.#host.windowCounters) throw new TypeError('rate-limiting-advanced runs only in a node')
    return this.#host.windowCounters
  }
}

export function hasPassed({ counted, counts }: WindowTally, { windows }: WindowAsk): boolean {
  return counted && roomOf(counts, windows) >= 0
}

/** Returns the ask that counts a refused request in the windows without room. */
function penaltyOf(ask: WindowAsk, { counts }: WindowTally): WindowAsk {
  const windows = ask.windows.filter(({ limit }, i) => usedOf(counts[i] as WindowCount) >= limit)
  return withoutLimits({ ...ask, windows })
}

/** `Retry-After` must allow for the penalty. */
function withPenalty(refusal: WindowTally, penalty: WindowTally): WindowTally {
  const counts = refusal.counts.map(
    (count) => penalty.counts.find(({ seconds }) => seconds === count.seconds) ?? count,
  )
  return { counted: false, counts }
}

function withoutLimits(ask: WindowAsk): WindowAsk {
  return { ...ask, windows: ask.windows.map(({ seconds }) => ({ seconds, limit: Number.MAX_SAFE_INTEGER })) }
}
