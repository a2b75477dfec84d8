// Counts in the store that a configuration names, and by the node's own count while that store is away.
import { roomOf, type WindowCount } from '../../../base/window-count.ts'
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

  /** With the penalty, a request is counted even above its limit. `hasPassed` tells the outcome. */
  take(ask: WindowAsk, config: WindowConfig): WindowTally | Promise<WindowTally> {
    const { local } = this.#counters
    const store = this.#storeOf(config)
    const counted = ask.slides && !config.disable_penalty ? withoutLimits(ask) : ask
    // A worker that counts ahead learns late of the node's other workers, but the node's own count has their
    // requests.
    const decidesAlone = store === local || (ask.ahead && roomOf(local.readWindows(ask), ask.windows) < 1)
    return decidesAlone ? local.takeWindows(counted) : this.#takeShared(store, ask, counted)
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

  /** @param counted  `ask` with the limits at which counting stops */
  async #takeShared(store: WindowCounting, ask: WindowAsk, counted: WindowAsk): Promise<WindowTally> {
    const { local } = this.#counters
    try {
      const tally = await store.takeWindows(counted)
      // The node counts along, so that an outage does not begin with a new allowance.
      if (tally.counted) local.takeWindows(withoutLimits(ask))
      return tally
    } catch {
      // The store's counters have logged the cause.
      const tally = local.takeWindows(counted)
      if (hasPassed(tally, ask)) this.#host.pluginCounters?.add('uncountedRequests')
      return tally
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

function withoutLimits(ask: WindowAsk): WindowAsk {
  return { ...ask, windows: ask.windows.map(({ seconds }) => ({ seconds, limit: Number.MAX_SAFE_INTEGER })) }
}
