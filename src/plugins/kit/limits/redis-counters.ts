// Keeps a connection and its batches for each Redis server that the configurations of a plugin name.
import { describeError } from '../../../base/errors.ts'
import { memoize } from '../../../base/memoize.ts'
import type { NodeHost } from '../../api/shipped.ts'
import { type CountBatch, type CountRequest, type CountResult, floorFor } from './batch.ts'
import { ClusterCounters } from './cluster-counters.ts'
import { idleMs, RedisConnection, ScriptNotRun } from './redis-connection.ts'
import type { RedisSettings } from './redis-fields.ts'

export interface RedisConfig {
  readonly redis: RedisSettings
  /** Seconds between writes to Redis. Not above 0: each request is counted there before it passes. */
  readonly sync_rate?: number | null
}

/** See `RedisConnection.run`. */
export type RunScript = (
  script: string,
  keys: readonly string[],
  values: readonly number[],
) => Promise<readonly number[]>

/** @throws {ScriptNotRun} only if nothing was counted */
export type CountInRedis = (run: RunScript, request: CountRequest) => Promise<CountResult>

/** Shorter intervals cost more than they tell. */
const leastSyncMs = 20

export class RedisCounters {
  readonly #host: NodeHost
  readonly #makeCount: () => CountInRedis
  readonly #servers = new Map<string, RedisServer>()

  /** @param makeCount  called once for each server */
  constructor(host: NodeHost, makeCount: () => CountInRedis) {
    this.#host = host
    this.#makeCount = makeCount
  }

  of(config: RedisConfig): ClusterCounters {
    return this.#serverOf(config).counters
  }

  async stop(): Promise<void> {
    for (const { counters, connection } of this.#servers.values()) {
      await counters.stop()
      await connection.stop()
    }
  }

  /** Configurations with equal Redis settings share one connection and its counters. */
  readonly #serverOf = memoize(({ redis, sync_rate }: RedisConfig): RedisServer => {
    const id = JSON.stringify([redis, sync_rate])
    const server = this.#servers.get(id) ?? this.#open(redis, sync_rate ?? 0)
    this.#servers.set(id, server)
    return server
  })

  #open(redis: RedisSettings, syncSeconds: number): RedisServer {
    const { clock, logger, pluginCounters, windowCounters } = this.#host
    // Without the bound, a server that closes idle connections would be read again for ever.
    const connection = new RedisConnection(redis, this.#host, () => void counters.readAgain(idleMs))
    const counters = new ClusterCounters({
      clock,
      logger,
      pluginCounters,
      count: batchOf(connection, this.#makeCount()),
      records: windowCounters && { table: windowCounters.local, storeName: redisNameOf({ redis }) },
      startTimeout: (onTimeout) => connection.startTimeout(onTimeout),
      ...(syncSeconds > 0 && { collectMs: Math.max(leastSyncMs, syncSeconds * 1000) }),
    })
    return { counters, connection }
  }
}

/** Names the place of the counts. A new password or timeout leaves it the same. */
export function redisNameOf({ redis }: RedisConfig): string {
  return `${redis.host}:${redis.port}/${redis.database}`
}

/** Each request has a script and an outcome of its own. */
function batchOf(connection: RedisConnection, count: CountInRedis): CountBatch {
  return (requests, onLate) => {
    let isLate = false
    const run: RunScript = (script, keys, values) =>
      connection.run(script, keys, values, (message) => {
        if (!isLate) onLate(requests.map(() => ({ message, isRepeatable: false })))
        isLate = true
      })
    const toFailure = (error: unknown) => ({
      message: describeError(error),
      isRepeatable: error instanceof ScriptNotRun,
    })
    const countOne = async (request: CountRequest): Promise<CountResult> => {
      const { serverId, lostAt } = await connection.session()
      return { ...(await count(run, { ...request, floor: floorFor(request, serverId, lostAt) })), serverId }
    }
    return Promise.all(requests.map((request) => countOne(request).catch(toFailure)))
  }
}

interface RedisServer {
  readonly counters: ClusterCounters
  readonly connection: RedisConnection
}
