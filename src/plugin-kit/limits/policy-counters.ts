// Chooses the counters that a configuration for a route names: of this node, in Postgres or in Redis.
import type { Row } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'
import type { Counting } from '../../plugin-api/host.ts'
import type { NodeHost } from '../../plugin-api/shipped.ts'
import { ClusterCounters } from './cluster-counters.ts'
import { countInRedis, type RedisKey } from './redis-batch.ts'
import { RedisConnection } from './redis-connection.ts'
import type { RedisSettings } from './redis-fields.ts'

export interface PolicyConfig {
  readonly policy: 'local' | 'cluster' | 'redis' | null
  readonly redis: RedisSettings
  /** Seconds between writes to Redis. Not above 0: each request is counted there before it passes. */
  readonly sync_rate?: number
}

/** Shorter intervals cost more than they tell. */
const leastSyncMs = 20

const everywhere = '00000000-0000-0000-0000-000000000000'

const redisPlace = memoize(({ route, service }: Row) => `${route ?? everywhere}:${service ?? everywhere}`)

export class PolicyCounters {
  readonly #host: NodeHost
  readonly #redisKey: RedisKey
  readonly #servers = new Map<string, RedisServer>()

  constructor(host: NodeHost, redisKey: RedisKey) {
    this.#host = host
    this.#redisKey = redisKey
  }

  of(config: PolicyConfig): Counting {
    if (config.policy === 'redis') return this.#serverOf(config).counters
    return this.#host.counters[config.policy ?? 'local']
  }

  /**
   * Returns `Ask.api` for a plugin's row. A configuration that is for all routes of a service, or for all routes, counts
   * their requests together.
   */
  placeOf(plugin: Row, { policy }: PolicyConfig): string {
    return policy === 'redis' ? redisPlace(plugin) : String(plugin.route ?? plugin.service ?? everywhere)
  }

  async stop(): Promise<void> {
    for (const { counters, connection } of this.#servers.values()) {
      await counters.stop()
      await connection.stop()
    }
  }

  /** Equal settings share a connection and what was counted, however many configurations have them. */
  readonly #serverOf = memoize(({ redis, sync_rate = -1 }: PolicyConfig): RedisServer => {
    const id = JSON.stringify([redis, sync_rate])
    const server = this.#servers.get(id) ?? this.#open(redis, sync_rate)
    this.#servers.set(id, server)
    return server
  })

  #open(redis: RedisSettings, syncSeconds: number): RedisServer {
    const { clock, logger, pluginCounters } = this.#host
    const connection = new RedisConnection(redis, this.#host)
    const counters = new ClusterCounters({
      clock,
      logger,
      pluginCounters,
      count: countInRedis(connection, this.#redisKey, clock),
      ...(syncSeconds > 0 && { collectMs: Math.max(leastSyncMs, syncSeconds * 1000) }),
    })
    return { counters, connection }
  }
}

interface RedisServer {
  readonly counters: ClusterCounters
  readonly connection: RedisConnection
}
