// Keeps a connection and its batches for each Redis server that the configurations of a plugin name.
import { describeError } from '../../../base/errors.ts'
import { memoize } from '../../../base/memoize.ts'
import type { NodeHost } from '../../api/shipped.ts'
import type { CountBatch, CountRequest, CountResult } from './batch.ts'
import { ClusterCounters } from './cluster-counters.ts'
import type { KnownCounts, StoreSession } from './known-counts.ts'
import { RedisConnection, ScriptNotRun } from './redis-connection.ts'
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

export type Connection = Pick<RedisConnection, 'run' | 'session' | 'startTimeout'>

type KnownOf = (config: RedisConfig) => KnownCounts | undefined

/** Shorter intervals cost more than they tell. */
const leastSyncMs = 20

export class RedisCounters {
  readonly #host: NodeHost
  readonly #makeCount: () => CountInRedis
  readonly #knownOf: KnownOf | undefined
  readonly #servers = new Map<string, RedisServer>()

  /**
   * @param makeCount  called once for each server
   * @param knownOf  returns the counts that follow a server's results, and restore what it loses
   */
  constructor(host: NodeHost, makeCount: () => CountInRedis, knownOf?: KnownOf) {
    this.#knownOf = knownOf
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
    const connection = new RedisConnection(redis, this.#host)
    const known = this.#knownOf?.({ redis })
    return {
      counters: countersOn(connection, this.#host, { count: this.#makeCount(), known, syncSeconds }),
      connection,
    }
  }
}

interface CountersOptions {
  readonly count: CountInRedis
  readonly known: KnownCounts | undefined
  /** As `sync_rate`. */
  readonly syncSeconds: number
}

export function countersOn(
  connection: Connection,
  { clock, logger, pluginCounters }: Pick<NodeHost, 'clock' | 'logger' | 'pluginCounters'>,
  { count, known, syncSeconds }: CountersOptions,
): ClusterCounters {
  let last: StoreSession | undefined
  const countKnown: CountInRedis = async (run, request) => {
    if (!known) return count(run, request)
    const session = await connection.session()
    // Other nodes would grant a lost count again if it waited for the caller's next request to this node.
    const mayHaveLost = last && (last.serverId !== session.serverId || last.lostAt !== session.lostAt)
    last = session
    if (mayHaveLost) void counters.readAgain()
    return known.count(request, session, (raised) => count(run, raised))
  }
  const counters: ClusterCounters = new ClusterCounters({
    clock,
    logger,
    pluginCounters,
    count: batchOf(connection, countKnown),
    onLost: (counter, at, times) => known?.lose(counter, at, times),
    startTimeout: (onTimeout) => connection.startTimeout(onTimeout),
    ...(syncSeconds > 0 && { collectMs: Math.max(leastSyncMs, syncSeconds * 1000) }),
  })
  return counters
}

/** Names the place of the counts. A new password or timeout leaves it the same. */
export function redisNameOf({ redis }: RedisConfig): string {
  return `${redis.host}:${redis.port}/${redis.database}`
}

/** Each request has a script and an outcome of its own. */
function batchOf(connection: Connection, count: CountInRedis): CountBatch {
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
    return Promise.all(requests.map((request) => count(run, request).catch(toFailure)))
  }
}

interface RedisServer {
  readonly counters: ClusterCounters
  readonly connection: RedisConnection
}
