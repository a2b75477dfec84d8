// Counts in the store that a configuration names, and by the node's own count while that store is away.
import { roomOf, usedOf, type WindowCount } from '../../../base/window-count.ts'
import { andThen } from '../../api/plugin.ts'
import type { NodeHost, WindowAsk, WindowCounting, WindowTally } from '../../api/shipped.ts'
import { backedBy, sharedOrOwn } from '../../kit/limits/own-count.ts'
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
    const own = local.takeWindows(ask)
    // A worker that counts ahead learns late of the node's other workers, but the node's own count has their
    // requests.
    const decidesAlone = store === local || (ask.ahead && !own.counted)
    const correct = (times: number) => local.addWindows(ask, times)
    const decision = decidesAlone
      ? own
      : sharedOrOwn(this.#host, store.takeWindows(backedBy(own, ask)), own, correct)
    if (!penalizes) return decision
    return andThen(decision, (tally) => this.#penalize(tally === own ? local : store, ask, tally))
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

  #penalize(store: WindowCounting, ask: WindowAsk, tally: WindowTally): WindowTally | Promise<WindowTally> {
    if (tally.counted) return tally
    const penalty = penaltyOf(ask, tally)
    if (store !== this.#counters.local) this.#counters.local.takeWindows(penalty)
    const refusal = andThen(store.takeWindows(penalty), (taken) => withPenalty(tally, taken))
    // The refusal holds even if its penalty is lost.
    return refusal instanceof Promise ? refusal.catch(() => tally) : refusal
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
  return { ...ask, windows: windows.map(({ seconds }) => ({ seconds, limit: Number.MAX_SAFE_INTEGER })) }
}

/** `Retry-After` must allow for the penalty. */
function withPenalty(refusal: WindowTally, penalty: WindowTally): WindowTally {
  const counts = refusal.counts.map(
    (count) => penalty.counts.find(({ seconds }) => seconds === count.seconds) ?? count,
  )
  return { counted: false, counts }
}
