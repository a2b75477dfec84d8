// A pool of connections to one server, with a limited queue.
import { addAbortListener } from 'node:events'
import type { PostgresPool } from 'kysely'
import { systemClock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { Connection } from './connection.ts'
import type { DatabaseOptions } from './database-options.ts'
import { DatastoreAway, DatastoreError, NoFreeConnection, ServerFull } from './errors.ts'
import { isReadOnly, isServerFull, toDatastoreError } from './failure.ts'
import { ListeningClient } from './listening-client.ts'
import { LoginMonitor } from './login-monitor.ts'
import { keepPoolWarm } from './pool-warmer.ts'
import type { ServerFinder } from './server-finder.ts'
import { PostgresSession, type SessionConfig } from './session.ts'
import { type PoolUse, type Purpose, SessionPool, type SlowGrowth, WaitTimeout } from './session-pool.ts'
import type { SchemaUse } from './session-settings.ts'

export type { PoolUse }

/**
 * Queue limit per connection. At 1 ms per query, the last caller waits for less than 0.1 s. Higher only turns
 * errors into late responses.
 */
const waitersPerConnection = 64

/**
 * Settings for a pool that keeps few connections. The wait before another connection is opened outlasts the
 * few statements that a write causes on each node. A surplus connection closes between two rounds of any
 * periodic work, so that only load keeps it open.
 */
const thrift: SlowGrowth = { growAfterMs: 100, surplusIdleMs: 1000 }

/**
 * A connection that has been idle for longer is not handed out untested. Lower finds dead connections sooner,
 * with more tests.
 */
const idleMs = 10_000

/**
 * Interval of logins while a pool waits for a free connection slot on the server. Each attempt costs the
 * server a process.
 */
const capacityRetryMs = 500

const loadQuery = `select sum(numbackends)::float / current_setting('max_connections')::int as load from pg_stat_database`

export interface PoolConfig extends SessionConfig {
  readonly max: number
  /** Time for which a statement waits for locks, all attempts together. */
  readonly lockWaitMs: number
  /** Called for each new session, since the login can change. */
  readonly login: () => Pick<DatabaseOptions, 'user' | 'formerSchema'>
}

/** All errors are {DatastoreAway} or {DatastoreError}. */
export class ConnectionPool implements PostgresPool {
  /** Required by kysely's type, but unused. */
  readonly options = {}
  readonly servers: ServerFinder
  readonly logins: LoginMonitor
  readonly #config: PoolConfig
  readonly #pool: SessionPool
  readonly #waitersMax: number
  /** Time for which a caller waits while the server rejects the pool's first connection. */
  #capacityWaitMs = 0
  /** Responses of the server on all connections. */
  #responses = 0
  #lastSession: SchemaUse | undefined
  readonly #ended = new AbortController()

  constructor(config: PoolConfig, servers: ServerFinder, logger: Logger) {
    this.servers = servers
    this.#config = config
    this.logins = new LoginMonitor(() => this.#tryLogin(), logger)
    this.#pool = new SessionPool({
      create: () =>
        new PostgresSession({ ...config, formerSchema: config.login().formerSchema, link: servers.link() }),
      max: config.max,
      waitMs: config.connectionTimeoutMillis ?? 3000,
      fullWaitMs: config.query_timeout ?? 0,
      idleMs,
      onIdleLost: (error) => logger.debug('idle connection lost', { error }),
      onOpened: (session) => {
        this.#lastSession = session.settings.schemaUse
        if (this.#adopt(session)) this.logins.onAccepted()
      },
      onNotOpened: (error) => {
        this.logins.onFailed(error)
        if (!isServerFull(error)) servers.recheckPrimary()
      },
    })
    this.#waitersMax = config.max * waitersPerConnection
  }

  get use(): PoolUse {
    return this.#pool.use
  }

  /** Undefined until a session has opened. */
  get lastSession(): SchemaUse | undefined {
    return this.#lastSession
  }

  /** Call it when the user or the password has changed. Never rejects. */
  async changeLogin(): Promise<void> {
    // A server search that is already running uses the previous login.
    await this.servers.find().catch(() => undefined)
    await this.logins.checkChanged()
  }

  /**
   * Replaces the sessions of a previous user, which lose their rights when that role is dropped. They stay
   * until a login as the present user has succeeded. Returns false if `accepted` is not such a login.
   */
  #adopt(accepted: PostgresSession): boolean {
    const { user } = this.#config.login()
    if (accepted.user !== user) return false
    this.#pool.retireAll((session) => session.user !== user)
    return true
  }

  /** Keeps some connections open until `end`; see pool-warmer.ts. */
  keepWarm(): void {
    this.#keepOpen(this.#config.max)
  }

  /** Keeps one connection open until `end`, and opens others only for callers that have waited. */
  keepOne(): void {
    this.#pool.slowGrowth = thrift
    this.#keepOpen(1)
  }

  /**
   * Lets callers wait for a first connection while the server is full. They get {ServerFull} after `limitMs`.
   */
  waitForCapacity(limitMs: number): void {
    this.#capacityWaitMs = limitMs
  }

  #keepOpen(countMax: number): void {
    const warmed = {
      size: () => this.#pool.size,
      readLoad: () => this.#readLoad(),
      keepWarm: (count: number) => this.#pool.keepWarm(count),
    }
    this.logins.start()
    void keepPoolWarm(warmed, countMax, systemClock, this.#ended.signal)
  }

  connect(): Promise<Connection> {
    return this.connectFor('read')
  }

  /** An urgent caller may wait even if the queue is full. */
  async connectFor(purpose: Purpose): Promise<Connection> {
    const waitsForCapacity = this.#capacityWaitMs > 0 && purpose !== 'urgent'
    return this.#connectionOf(
      await (waitsForCapacity ? this.#takeWhenAvailable(purpose) : this.#take(purpose)),
    )
  }

  /** Returns a client on one of the pool's connections. Other callers can use that again after `share`. */
  async listeningClient(): Promise<ListeningClient> {
    return new ListeningClient(await this.#take('read'), {
      pool: this.#pool,
      connectionOf: (session) => this.#connectionOf(session),
      recheckServer: () => this.servers.recheckPrimary(),
    })
  }

  async #takeWhenAvailable(purpose: Purpose): Promise<PostgresSession> {
    const deadline = systemClock.monotonic() + this.#capacityWaitMs
    for (;;) {
      try {
        return await this.#take(purpose)
      } catch (error) {
        if (!isServerFull(error)) throw error
        if (systemClock.monotonic() >= deadline) throw new ServerFull(error)
      }
      await systemClock.sleep(capacityRetryMs, this.#ended.signal)
    }
  }

  async #take(purpose: Purpose): Promise<PostgresSession> {
    if (!this.servers.current) await this.servers.find()
    if (this.#ended.signal.aborted) throw new DatastoreError('the connection pool is closed')
    const { waiting } = this.#pool.use
    if (waiting >= this.#waitersMax && purpose !== 'urgent')
      throw new NoFreeConnection(`the queue for database connections is full (${waiting} waiting)`)
    const responsesBefore = this.#responses
    for (;;) {
      const route = this.servers.current
      try {
        return await this.#pool.take(purpose)
      } catch (error) {
        const failure = this.#toError(error, this.#responses > responsesBefore)
        if (!(failure instanceof DatastoreAway && (await this.servers.findsOtherRoute(route, error))))
          throw failure
      }
    }
  }

  #connectionOf(session: PostgresSession): Connection {
    const giveBack = (isBroken: boolean) => {
      // A listening session would pass its test on a demoted primary, but receive no notifications there.
      if (isReadOnly(connection.failure)) this.#pool.retireAll()
      this.#pool.release(session, isBroken)
      if (isBroken) this.servers.recheckPrimary()
    }
    const connection: Connection = new Connection(
      session,
      this.#config.lockWaitMs,
      () => this.#responses++,
      giveBack,
    )
    return connection
  }

  async #tryLogin(): Promise<void> {
    await this.servers.find()
    const session = new PostgresSession({ ...this.#config, settings: {}, link: this.servers.link() })
    using _onEnd = addAbortListener(this.#ended.signal, () => session.connection.stream.destroy())
    await session.connect()
    this.#adopt(session)
    await session.close()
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
    this.logins.stop()
    this.servers.stop()
    return this.#pool.end()
  }

  /** If the server responded to other callers in the meantime, it is busy, not unreachable. */
  #toError(error: unknown, hasResponded: boolean): DatastoreAway | DatastoreError {
    if (!(error instanceof WaitTimeout)) return toDatastoreError(error, true)
    return hasResponded
      ? new NoFreeConnection('timed out waiting for a free database connection', error)
      : new DatastoreAway(error)
  }
}
