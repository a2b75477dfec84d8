// Access to Postgres: pooled queries, transactions that return their log position, and separate connections.

import type { Socket } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { type Kysely, type RawBuilder, sql } from 'kysely'
import pg from 'pg'
import { Keyring } from '../../base/keyring.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { ConnectionPool, type PoolUse } from './connection-pool.ts'
import { clientConfig } from './connection-target.ts'
import type { DatabaseOptions, LoginOptions } from './database-options.ts'
import { listCandidates, type PostgresDestination, primaryOf, replicaOf } from './destination.ts'
import { DatastoreError, DatastoreUnusable, OutcomeUnknown, queryCanceled } from './errors.ts'
import { asWriteOutage, Gate } from './gate.ts'
import { GatedPool } from './gated-pool.ts'
import type { NeededMigrations } from './inspection.ts'
import type { ListeningClient } from './listening-client.ts'
import { lockAttemptMs } from './lock-wait.ts'
import type { LoginMonitor } from './login-monitor.ts'
import type { Placement } from './placement.ts'
import { noSealing, type Sealing } from './sealing.ts'
import { SealingSource } from './sealing-source.ts'
import { ServerFinder } from './server-finder.ts'
import { defaultPassword, hideVariables, PostgresSession, type SessionConfig } from './session.ts'
import { probeSharing } from './shared-sessions.ts'
import { createKysely, type Tables } from './tables.ts'
import { TransactionScope } from './transaction-scope.ts'
import {
  type Committed,
  type CommittedEvent,
  lockKeyOf,
  NotReplicated,
  type RegistrationRef,
  type TransactionOptions,
  WriteTransaction,
} from './write-transaction.ts'

export type { Committed, CommittedEvent, DatabaseOptions, ListeningClient, RegistrationRef }
export { lockKeyOf, NotReplicated }

type Work<T> = (trx: Kysely<Tables>, sealing: Sealing) => Promise<T>

/**
 * Sends statements in one round trip, and returns the rows of each. A statement with parameters must be
 * alone, and cannot be the first of its transaction.
 */
export type ReadBatch = (statements: readonly RawBuilder<unknown>[]) => Promise<unknown[][]>

export interface DatabaseDeps {
  readonly logger: Logger
  /**
   * The migrations that the datastore must have. If set, statements go through the gate (gate.ts), which
   * checks that the datastore is intact and belongs to this cluster. Otherwise they run on any datastore.
   */
  readonly needed?: () => NeededMigrations
}

const defaultQueryTimeoutMs = 5000

/** The client waits longer than the server, so that the server's timeout error can arrive. */
const responseGraceMs = 1000

/**
 * Puts a record into the WAL, so that the commit waits for the synchronous standbys. While they are
 * unreachable, the row lock keeps further sessions from waiting indefinitely.
 */
const touch = sql`update datastore_identity set server = server`

export class Database {
  /** For single statements. Errors are {DatastoreAway} or {DatastoreError}. */
  readonly primary: Kysely<Tables>
  /**
   * Like `primary`, but its statements go ahead of all that wait for a connection. For heartbeats, counts and
   * reads of the log's head.
   */
  readonly urgent: Kysely<Tables>
  /** For single statements that accept older data. Same as `primary` without a replica. */
  readonly replica: Kysely<Tables>
  /** The primary without the gate, for statements that need no tables or that create them. */
  readonly ungated: Kysely<Tables>
  /** The gate of the primary. */
  readonly gate: Gate
  readonly keyring: Keyring
  /** Encrypts secrets for single statements. A transaction gets its `Sealing` from `transaction`. */
  readonly sealing: SealingSource
  #options: DatabaseOptions
  readonly #logger: Logger
  readonly #pool: ConnectionPool
  readonly #replicaPool: ConnectionPool
  readonly #gatedPool: ConnectionPool | GatedPool

  constructor(options: DatabaseOptions, { logger, needed }: DatabaseDeps) {
    this.#options = options
    this.#logger = logger
    this.keyring = new Keyring(options.keyringKeys)
    this.gate = new Gate(this.keyring)
    const { readUrl } = options
    this.#pool = createPool(() => primaryOf(this.#options), logger)
    this.#replicaPool = readUrl
      ? createPool(() => replicaOf(this.#options, this.#options.readUrl ?? readUrl), logger)
      : this.#pool
    const gated = (pool: ConnectionPool, gate: Gate) => (needed ? new GatedPool(pool, gate, needed) : pool)
    this.#gatedPool = gated(this.#pool, this.gate)
    this.ungated = createKysely(this.#pool)
    this.primary = createKysely(this.#gatedPool)
    this.urgent = createKysely({
      options: {},
      connect: () => this.#gatedPool.connectFor('urgent'),
      end: async () => {},
    })
    this.sealing = new SealingSource(this.urgent, this.keyring)
    // Stamps show whether the replica belongs to this cluster, but not whether it is intact.
    this.replica = readUrl ? createKysely(gated(this.#replicaPool, new Gate(undefined))) : this.primary
  }

  /**
   * Keeps some connections to the primary and to the replica open until `stop`, so that no request waits for
   * one.
   */
  keepWarm(): void {
    for (const pool of new Set([this.#pool, this.#replicaPool])) pool.keepWarm()
  }

  /**
   * Keeps one connection to the primary and one to the replica open until `stop`. Others are open only under
   * load.
   */
  keepOne(): void {
    for (const pool of new Set([this.#pool, this.#replicaPool])) pool.keepOne()
  }

  /**
   * Lets statements wait while the primary is full and this pool has no connection, as long as they would
   * wait for a further one. Then they throw {ServerFull}.
   */
  waitForCapacity(): void {
    const { connectionTimeoutMillis = 0, query_timeout = 0 } = sessionConfig(primaryOf(this.#options))
    this.#pool.waitForCapacity(connectionTimeoutMillis + query_timeout)
  }

  /** Returns a client for notifications, on a connection of the primary's pool. */
  listeningClient(): Promise<ListeningClient> {
    return this.#pool.listeningClient()
  }

  /** Reports whether the primary accepts new connections. */
  get logins(): Pick<LoginMonitor, 'refusal' | 'check'> {
    return this.#pool.logins
  }

  /**
   * The options for additional connections. They include the active key, even if it was removed from the
   * settings.
   */
  get options(): DatabaseOptions {
    return { ...this.#options, keyringKeys: this.keyring.keys.map((key) => key.reveal()) }
  }

  /**
   * Returns true if a pooler in transaction mode is in front of the primary. Without a pooler, this costs no
   * round trip.
   */
  async sharesSessions(): Promise<boolean> {
    const connection = await this.#pool.connect()
    connection.release()
    if (!connection.isPooled) return false
    return probeSharing(
      this.connectOutsidePool('probe', (config) => new PostgresSession(config)),
      this.ungated,
    )
  }

  /** The schema of the primary's sessions. With an open connection, this costs no round trip. */
  async placement(): Promise<Placement> {
    const connection = await this.#pool.connect()
    connection.release()
    return connection.placement
  }

  /** By server; `replica` exists only if one is configured. */
  pools(): Readonly<Record<string, PoolUse>> {
    const primary = this.#pool.use
    return this.#replicaPool === this.#pool ? { primary } : { primary, replica: this.#replicaPool.use }
  }

  /**
   * Returns the result of `create`: a connection to the primary outside the pool, e.g. to build an index. A
   * query must have found the primary before.
   * @param purpose  follows the application's name in pg_stat_activity
   * @param create     receives a pg client configuration without server-side limits, and the socket that it
   *   will use
   */
  connectOutsidePool<T>(purpose: string, create: (config: pg.ClientConfig, socket: Socket) => T): T {
    const { servers } = this.#pool
    const { route, socket } = servers.link()
    // This connection may be the first to notice a failover.
    socket.once('close', () => servers.recheckPrimary())
    const session = sessionConfig(primaryOf(this.#options))
    const overrides = {
      application_name: `${session.application_name} ${purpose}`,
      password: route.password ?? defaultPassword,
    }
    using _hidden = hideVariables()
    return create({ ...session, ...clientConfig(route, socket), ...overrides }, socket)
  }

  /**
   * Runs `work` on one connection of the pool, without the gate. The connection is closed afterwards, so
   * `work` may change the settings of its session.
   * @param timeoutMs  time that the client waits for each statement; the server's own limits stay
   */
  async withSession<T>(timeoutMs: number, work: (db: Kysely<Tables>) => Promise<T>): Promise<T> {
    const connection = await this.#pool.connect()
    connection.timeoutMs = timeoutMs
    const scope = new TransactionScope(connection)
    try {
      return await scope.run(() => work(createKysely(scope)))
    } finally {
      connection.release(true)
    }
  }

  /** New connections use the new login. Those of a previous user close once the server has accepted it. */
  changeLogin(login: LoginOptions): void {
    const options = { ...this.#options, ...login }
    if (isDeepStrictEqual(options, this.#options)) return
    this.#options = { ...options, formerSchema: this.#pool.lastSession?.schema }
    for (const pool of new Set([this.#pool, this.#replicaPool])) void pool.changeLogin()
  }

  /** The schema in use, if the present user would get another one after a restart. */
  get keptSchema(): string | undefined {
    const session = this.#pool.lastSession
    return session?.isSchemaKept ? session.schema : undefined
  }

  changeKeys(keyringKeys: readonly string[]): void {
    this.keyring.replace(keyringKeys)
  }

  /**
   * Runs `work` in a transaction and returns its log position. Any error in `work` rolls back.
   * If it changes nothing, it still waits for the synchronous standbys: it may have found the result of an
   * earlier commit that they lack.
   *
   * @param work   its handle is invalid afterwards. It holds no lock before its first statement. It can seal
   *   only with the option `seals`, and then starts over if that statement meets a new activation.
   * @throws {DatastoreAway} the connection failed before the commit was sent: nothing changed
   * @throws {DatastoreError} a statement or the commit was rejected: nothing changed
   * @throws {UserRevoked} `actor` is a `UserActor` that was revoked or has lost a role: nothing changed
   * @throws {OutcomeUnknown} the response to the commit was lost, or reported that the session or its wait
   *   for a standby has ended
   */
  async transaction<T>(work: Work<T>, options: TransactionOptions): Promise<Committed<T>> {
    const attempt = (sealing: Sealing) => this.#transact(work, options, sealing)
    const { hasSkippedStandbys, ...committed } = await (options.seals
      ? this.sealing.use(attempt)
      : attempt(noSealing))
    if (hasSkippedStandbys && !options.isBackground)
      await this.#transact((trx) => touch.execute(trx), { actor: null }, noSealing)
    return committed
  }

  async #transact<T>(
    work: Work<T>,
    options: TransactionOptions,
    sealing: Sealing,
  ): Promise<Committed<T> & Pick<WriteTransaction, 'hasSkippedStandbys'>> {
    const { timeoutMs } = options
    const connection = await this.#gatedPool.connectFor('write')
    const transaction = new WriteTransaction(connection, options, sealing, this.#logger)
    try {
      if (timeoutMs !== undefined) {
        connection.lockWaitMs = timeoutMs
        // An unresponsive server must be detected within the default timeout.
        await transaction.open()
        connection.timeoutMs = timeoutMs + responseGraceMs
      }
      const scope = new TransactionScope(transaction)
      const value = await scope.run(() => work(createKysely(scope), sealing))
      return { value, ...(await transaction.commit()), hasSkippedStandbys: transaction.hasSkippedStandbys }
    } catch (error) {
      this.gate.noteFailedWrite(error)
      await transaction.rollback()
      throw error
    } finally {
      connection.release()
    }
  }

  /**
   * Runs `work` in a read-only transaction. All its statements read the same snapshot.
   *
   * @param work  must await each batch before it sends the next or ends
   * @throws {DatastoreAway} {DatastoreError}
   */
  async readTransaction<T>(work: (read: ReadBatch) => Promise<T>): Promise<T> {
    const connection = await this.#gatedPool.connect()
    const opening = [
      'begin isolation level repeatable read read only',
      `set local lock_timeout = ${connection.lockWaitMs}`,
    ]
    try {
      return await work(async (statements) => {
        const compiled = statements.map((statement) => statement.compile(this.primary))
        const texts = compiled.map((statement) => statement.sql)
        const text = [...opening.splice(0), ...texts].join('; ')
        const results = await connection.query(text, compiled[0]?.parameters)
        return [results]
          .flat()
          .slice(-texts.length)
          .map(({ rows }) => rows)
      })
    } finally {
      await connection.rollback()
      connection.release()
    }
  }

  /**
   * Checks whether a registration would succeed, without leaving an event.
   * @throws {DatastoreAway} {DatastoreError}
   */
  async requireWritable(): Promise<void> {
    const trial = sql`savepoint trial; select append_event('log', 'reset', null, null, 1); rollback to trial;
      ${touch}`
    await this.transaction((trx) => trial.execute(trx), { actor: null }).catch((error) => {
      if (error instanceof OutcomeUnknown)
        throw new DatastoreUnusable('locked', 'Postgres takes no changes, since a commit does not end')
      // Behind another waiting session, the trial waits for two locks, and the statement timeout comes first.
      if (error instanceof DatastoreError && error.sqlState === queryCanceled)
        throw new DatastoreUnusable('locked', 'Postgres takes no changes, since a trial write has timed out')
      throw asWriteOutage(error) ?? error
    })
  }

  /** Closes each connection as soon as it is released. Later queries throw {DatastoreError}. */
  async stop(): Promise<void> {
    await Promise.all([this.#pool.end(), this.#replicaPool.end()])
  }
}

/** @param destination  called again for each search, since the login changes */
function createPool(destination: () => PostgresDestination, logger: Logger): ConnectionPool {
  const config = {
    ...sessionConfig(destination()),
    max: destination().poolSize ?? 10,
    lockWaitMs: lockWaitMsOf(destination()),
    login: destination,
  }
  const servers = new ServerFinder({
    candidates: () => listCandidates(destination()),
    timeoutMs: config.connectionTimeoutMillis as number,
    logger,
  })
  return new ConnectionPool(config, servers, logger)
}

/** Below the statement timeout, so that a blocked writer gets the more specific error. */
function lockWaitMsOf({ queryTimeoutMs = defaultQueryTimeoutMs }: PostgresDestination): number {
  return Math.ceil(queryTimeoutMs * 0.8)
}

function sessionConfig(options: PostgresDestination): SessionConfig {
  const {
    connectTimeoutMs = 3000,
    queryTimeoutMs = defaultQueryTimeoutMs,
    applicationName = 'troop',
  } = options
  return {
    application_name: applicationName,
    connectionTimeoutMillis: connectTimeoutMs,
    query_timeout: queryTimeoutMs + responseGraceMs,
    settings: {
      statement_timeout: queryTimeoutMs,
      lock_timeout: Math.min(lockAttemptMs, lockWaitMsOf(options)),
      ...(!options.mayIdleInTransaction && { idle_in_transaction_session_timeout: queryTimeoutMs }),
      // Releases the locks of a dead connection after 10 + 3 × 5 s instead of two hours.
      tcp_keepalives_idle: 10,
      tcp_keepalives_interval: 5,
      tcp_keepalives_count: 3,
      // A commit reports only by a warning that no standby has it.
      client_min_messages: 'warning',
      // Same as in the triggers, whose images are compared.
      timezone: 'UTC',
      // At a stricter level, one of two concurrent counts would fail.
      default_transaction_isolation: 'read committed',
    },
    schema: options.schema,
    formerSchema: options.formerSchema,
    types: { getTypeParser },
  }
}

/** pg returns 8-byte integers as strings. Positions, counts and times in ms fit into a number. */
function getTypeParser(oid: number, format?: 'text' | 'binary'): (value: string) => unknown {
  return oid === pg.types.builtins.INT8 ? parseInteger : pg.types.getTypeParser(oid, format as 'text')
}

function parseInteger(text: string): number {
  const value = Number(text)
  if (!Number.isSafeInteger(value)) throw new RangeError(`integer ${text} exceeds the safe range`)
  return value
}
