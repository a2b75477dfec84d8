// A pool of connections to one server, with a limited queue.
import type { PostgresPool } from 'kysely'
import { systemClock } from '../base/clock.ts'
import { codeOf } from '../base/errors.ts'
import type { Logger } from '../base/logs/logger.ts'
import { Connection } from './connection.ts'
import { DatastoreAway, DatastoreError, LoginRefused, NoFreeConnection } from './errors.ts'
import { toDatastoreError } from './failure.ts'
import { keepPoolWarm } from './pool-warmer.ts'
import type { ServerFinder } from './server-finder.ts'
import { Session, type SessionConfig } from './session.ts'
import { type PoolUse, SessionPool, WaitTimeout } from './session-pool.ts'

export type { PoolUse }

/**
 * Queue limit per connection. At 1 ms per query, the last caller waits for less than 0.1 s. Higher only turns errors
 * into late answers.
 */
const waitersPerConnection = 64

/** Time for which the pool stays smaller after the server ran out of connections. */
const serverFullMs = 1000

/** too_many_connections, and PgBouncer's protocol_violation. */
const serverFullStates = ['53300', '08P01']

/** No connection is lent that has been silent for longer. Lower finds dead connections sooner, with more tests. */
const idleMs = 10_000

const loadQuery = `select sum(numbackends)::float / current_setting('max_connections')::int as load from pg_stat_database`

/** All errors are {DatastoreAway} or {DatastoreError}. */
export class ConnectionPool implements PostgresPool {
  /** Required by kysely's type, but unused. */
  readonly options = {}
  readonly servers: ServerFinder
  readonly #pool: SessionPool
  readonly #max: number
  readonly #waitersMax: number
  #serverFullAtMs = 0
  /** Responses of the server on all connections. */
  #answers = 0
  readonly #ended = new AbortController()

  constructor(config: SessionConfig & { readonly max: number }, servers: ServerFinder, logger: Logger) {
    this.servers = servers
    this.#pool = new SessionPool({
      create: () => new Session({ ...config, link: servers.link() }),
      max: config.max,
      waitMs: config.connectionTimeoutMillis ?? 3000,
      idleMs,
      onIdleLost: (error) => logger.debug('idle connection lost', { error }),
    })
    this.#max = config.max
    this.#waitersMax = config.max * waitersPerConnection
  }

  get use(): PoolUse {
    return this.#pool.use
  }

  /** Keeps some connections open until `end`; see pool-warmer.ts. */
  keepWarm(): void {
    const warmed = {
      size: () => this.#pool.size,
      readLoad: () => this.#readLoad(),
      keepWarm: (count: number) => this.#pool.keepWarm(count),
    }
    void keepPoolWarm(warmed, this.#max, systemClock, this.#ended.signal)
  }

  async connect(): Promise<Connection> {
    if (!this.servers.current) await this.servers.find()
    if (this.#ended.signal.aborted) throw new DatastoreError('the connection pool is closed')
    const { waiting } = this.#pool.use
    if (waiting >= this.#waitersMax)
      throw new NoFreeConnection(`the queue for datastore connections is full (${waiting} waiting)`)
    if (systemClock.monotonic() - this.#serverFullAtMs > serverFullMs) this.#pool.max = this.#max
    const answersBefore = this.#answers
    for (let attempts = 1; ; attempts++) {
      const route = this.servers.current
      try {
        return await this.#checkOut()
      } catch (error) {
        const failure = this.#toError(error, this.#answers > answersBefore)
        // The other connections of the pool may be attempts that fail as well, so the callers must give up at some point.
        if (attempts <= this.#max && !(failure instanceof LoginRefused) && this.#shrink(error)) continue
        if (!(failure instanceof DatastoreAway && (await this.servers.replaces(route, error)))) throw failure
      }
    }
  }

  /**
   * Returns true if the server has no connection left but the pool has some. Each such error shrinks the pool by one,
   * until callers wait for existing connections.
   */
  #shrink(error: unknown): boolean {
    if (!serverFullStates.includes(codeOf(error) ?? '') || this.#pool.size === 0) return false
    this.#serverFullAtMs = systemClock.monotonic()
    this.#pool.max = Math.max(1, this.#pool.max - 1)
    return true
  }

  async #checkOut(): Promise<Connection> {
    const session = await this.#pool.take()
    const giveBack = (isBroken: boolean) => {
      this.#pool.giveBack(session, isBroken)
      if (isBroken) this.servers.doubt()
    }
    return new Connection(session, () => this.#answers++, giveBack)
  }

  async #readLoad(): Promise<number> {
    const connection = await this.connect()
    try {
      return (await connection.query<{ load: number }>(loadQuery)).rows[0]?.load ?? 1
    } finally {
      connection.release()
    }
  }

  /** Closes each connection as soon as it is released. */
  end(): Promise<void> {
    this.#ended.abort()
    this.servers.stop()
    return this.#pool.end()
  }

  /** If the server answered other callers in the meantime, it is busy, not unreachable. */
  #toError(error: unknown, answered: boolean): DatastoreAway | DatastoreError {
    if (!(error instanceof WaitTimeout)) return toDatastoreError(error, true)
    return answered
      ? new NoFreeConnection('no datastore connection was free in time', error)
      : new DatastoreAway(error)
  }
}
