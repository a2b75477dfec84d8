// Chooses the counters that a configuration for a route names: of this node, in Postgres or in Redis.
import { memoize } from '../../../base/memoize.ts'
import type { PluginRow, Unchecked } from '../../../model/entity-rows.ts'
import type { Counting } from '../../api/host.ts'
import type { NodeHost } from '../../api/shipped.ts'
import { KnownCounting } from './known-counting.ts'
import { KnownCounts } from './known-counts.ts'
import { withOwnCount } from './own-count.ts'
import { type RedisConfig, RedisCounters, redisNameOf } from './redis-counters.ts'
import { countPeriodsInRedis, type RedisKey } from './redis-periods.ts'

export interface PolicyConfig extends RedisConfig {
  readonly policy: 'local' | 'cluster' | 'redis' | null
  readonly fault_tolerant: boolean
}

const everywhere = '00000000-0000-0000-0000-000000000000'

const redisPlace = memoize(
  ({ route, service }: Unchecked<PluginRow>) => `${route ?? everywhere}:${service ?? everywhere}`,
)

export class PolicyCounters {
  readonly #host: NodeHost
  readonly #redis: RedisCounters

  constructor(host: NodeHost, redisKey: RedisKey) {
    this.#host = host
    this.#redis = new RedisCounters(
      host,
      () => countPeriodsInRedis(redisKey, host.clock),
      (config) => this.#knownOf(config),
    )
  }

  readonly of = memoize((config: PolicyConfig): Counting => {
    const policy = config.policy ?? 'local'
    const store = policy === 'redis' ? this.#redis.of(config) : this.#host.counters[policy]
    const known = policy === 'redis' && this.#knownOf(config)
    if (known) return new KnownCounting(this.#host, store, known, config.fault_tolerant)
    if (policy === 'local' || !config.fault_tolerant) return store
    return withOwnCount(this.#host, store, policy === 'redis' ? redisNameOf(config) : policy)
  })

  /**
   * Returns `Ask.api` for a plugin's row. A configuration that is for all routes of a service, or for all
   * routes, counts their requests together.
   */
  placeOf(plugin: Unchecked<PluginRow>, { policy }: PolicyConfig): string {
    return policy === 'redis' ? redisPlace(plugin) : String(plugin.route ?? plugin.service ?? everywhere)
  }

  stop(): Promise<void> {
    return this.#redis.stop()
  }

  /** Returns undefined outside of a node. */
  #knownOf(config: RedisConfig): KnownCounts | undefined {
    const { windowCounters, clock } = this.#host
    return windowCounters && new KnownCounts(windowCounters.local, redisNameOf(config), clock)
  }
}
