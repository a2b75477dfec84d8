// Reads from the read replica if it responds, otherwise from the primary. Lookups never wait for a failed
// replica; it is tested in the background.
import { sql } from 'kysely'
import { type Clock, waitAtMost, withTimeout } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Database } from '../postgres/database.ts'
import { NoReplica } from './errors.ts'

type Connections = Database['replica']

export interface ReplicaDeps {
  readonly database: Pick<Database, 'primary' | 'replica'>
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * Lookups take a few milliseconds. A higher value tolerates a busy replica, but delays the first lookup after
 * it fails.
 */
const responseTimeoutMs = 1000
/** Time between tests of a failed replica. */
const probeIntervalMs = 10_000

export class Replica {
  readonly #deps: ReplicaDeps
  /** False until the first test succeeds, so that a misconfigured replica delays no lookup. */
  #isUsable = false
  #nextProbeMs = Number.NEGATIVE_INFINITY
  /** Resolves at the end of the last test, or once that has taken as long as a lookup may. */
  #lastProbe: Promise<void> = Promise.resolve()
  /** True after the failure was logged. */
  #isReported = false

  constructor(deps: ReplicaDeps) {
    this.#deps = deps
  }

  /**
   * Runs `read`, a single statement, on the replica, or on the primary if the replica is unusable or fails.
   */
  async read<T>(read: (connections: Connections) => Promise<T>): Promise<T> {
    this.#probeIfDue()
    const response = this.#isUsable ? await this.#queryReplica(read) : undefined
    return response ? response.result : read(this.#deps.database.primary)
  }

  /**
   * Runs `read` on the replica only. It is for an outage of the primary, so it waits for the replica's first
   * test.
   * @throws {NoReplica}
   */
  async readReplicaOnly<T>(read: (connections: Connections) => Promise<T>): Promise<T> {
    this.#probeIfDue()
    if (!this.#isUsable && !this.#isReported) await this.#lastProbe
    const response = this.#isUsable ? await this.#queryReplica(read) : undefined
    if (!response) throw new NoReplica()
    return response.result
  }

  async #queryReplica<T>(
    read: (connections: Connections) => Promise<T>,
  ): Promise<{ readonly result: T } | undefined> {
    try {
      return { result: await this.#withTimeout(read(this.#deps.database.replica)) }
    } catch (error) {
      this.#disable(error)
      return undefined
    }
  }

  #probeIfDue(): void {
    const { database, clock } = this.#deps
    if (database.replica === database.primary || this.#isUsable) return
    if (clock.monotonic() >= this.#nextProbeMs)
      this.#lastProbe = waitAtMost(clock, responseTimeoutMs, this.#probe())
  }

  async #probe(): Promise<void> {
    const { database, clock, logger } = this.#deps
    this.#nextProbeMs = clock.monotonic() + probeIntervalMs
    try {
      const testQuery = () => sql`select from events limit 1`.execute(database.replica)
      // The first query may include the time to connect, which lookups do not need.
      await testQuery()
      await this.#withTimeout(testQuery())
      this.#isUsable = true
      if (this.#isReported) logger.info('read replica used again')
      this.#isReported = false
    } catch (error) {
      this.#disable(error)
    }
  }

  #disable(error: unknown): void {
    const { clock, logger } = this.#deps
    this.#isUsable = false
    this.#nextProbeMs = clock.monotonic() + probeIntervalMs
    if (this.#isReported) return
    this.#isReported = true
    logger.warn('read replica not used: it does not answer', {
      setting: 'postgres.read_url',
      error,
    })
  }

  #withTimeout<T>(response: Promise<T>): Promise<T> {
    return withTimeout(
      this.#deps.clock,
      responseTimeoutMs,
      response,
      () => new Error(`no response within ${responseTimeoutMs} ms`),
    )
  }
}
