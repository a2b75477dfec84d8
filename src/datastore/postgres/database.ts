// Access to Postgres: pooled queries, transactions that return their log position, and separate connections.

import { createHash } from 'node:crypto'
import type { Socket } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { type Kysely, type RawBuilder, sql } from 'kysely'
import pg from 'pg'
import { type Actor, nameOfActor } from '../../base/actor.ts'
import { Keyring } from '../../base/keyring.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Position, Stamp } from '../../base/stamp.ts'
import type { Connection } from './connection.ts'
import { ConnectionPool, type PoolUse } from './connection-pool.ts'
import { clientConfig } from './connection-target.ts'
import type { DatabaseOptions } from './database-options.ts'
import { type Destination, listCandidates, primaryOf, replicaOf } from './destination.ts'
import { DatastoreAway, DatastoreError, DatastoreUnusable, OutcomeUnknown, UserRevoked } from './errors.ts'
import { refusesStatement } from './failure.ts'
import { expectsActivation } from './fingerprint.ts'
import { asRefusalOfWrites, Gate } from './gate.ts'
import { GatedPool } from './gated-pool.ts'
import type { NeededMigrations } from './inspection.ts'
import type { ListeningClient } from './listening-client.ts'
import { lockAttemptMs } from './lock-wait.ts'
import type { LoginMonitor } from './login-monitor.ts'
import type { Placement } from './placement.ts'
import {
  type Activation,
  keyringLock,
  newestActivation,
  noActivation,
  noSealing,
  Sealing,
} from './sealing.ts'
import { SealingSource } from './sealing-source.ts'
import { ServerFinder } from './server-finder.ts'
import { defaultPassword, hideVariables, PostgresSession, type SessionConfig } from './session.ts'
import { probeSharing } from './shared-sessions.ts'
import { createKysely, type Tables } from './tables.ts'
import { TransactionScope } from './transaction-scope.ts'

export type { DatabaseOptions, ListeningClient }

export interface CommittedEvent extends Stamp {
  /** The position of the first event of its transaction. */
  readonly first: Position
  readonly body: string
}

export interface Committed<T> {
  readonly value: T
  /** Newest event of the transaction, or the head of the log if it has none. */
  readonly stamp: Stamp
  /**
   * Nodes that must apply the change: registered ones, and those removed by force that may still serve. Read
   * while the log is locked, so that later registrations load the change.
   */
  readonly nodes: readonly RegistrationRef[]
}

/**
 * `life` is the position of the registration event. It is -1, which no acknowledgement matches, if a node
 * before 0.4.0 has registered during a restore.
 */
export interface RegistrationRef {
  readonly name: string
  readonly life: Position
  /**
   * Time until a node that was removed by force stops serving, even if it never learns of that; null for
   * others.
   */
  readonly lapsesMs: number | null
  /** The last heartbeat is older than the row's time to live, because the node or the database was down. */
  readonly expired: boolean
}

interface TransactionOptions {
  /** Recorded in the events. */
  readonly actor: Actor | null
  /** Recorded in the first event. */
  readonly message?: string | undefined
  /** Of each statement, the commit included. Default: `queryTimeoutMs`. */
  readonly timeoutMs?: number
  /** The transaction begins when no other one has this text. */
  readonly subject?: string | undefined
  /** True if it writes secrets. It then waits for an activation of the keyring, and delays the next one. */
  readonly seals?: boolean
}

/** Sends statements without parameters in one round trip, and returns the rows of each. */
export type ReadBatch = (statements: readonly RawBuilder<unknown>[]) => Promise<unknown[][]>

export interface DatabaseDeps {
  readonly logger: Logger
  /**
   * With it, statements pass the gate, which demands these migrations. Without it, they run on any datastore.
   */
  readonly needed?: () => NeededMigrations
}

const undefinedObject = '42704'

const usualQueryTimeoutMs = 5000

/** The client waits longer than the server, so that the server's timeout error can arrive. */
const answerGraceMs = 1000

export class Database {
  /** For single statements. Errors are {DatastoreAway} or {DatastoreError}. */
  readonly primary: Kysely<Tables>
  /**
   * Like `primary`, but its statements go ahead of all that wait for a connection. For heartbeats, counts and
   * the head.
   */
  readonly urgent: Kysely<Tables>
  /** For single statements that accept older data. Same as `primary` without a replica. */
  readonly replica: Kysely<Tables>
  /** The primary without the gate, for statements that need no tables or that create them. */
  readonly ungated: Kysely<Tables>
  /** Of the primary. */
  readonly gate: Gate
  readonly keyring: Keyring
  /** For single statements. A transaction gets its sealing from `transaction`. */
  readonly sealing: SealingSource
  #options: DatabaseOptions
  readonly #pool: ConnectionPool
  readonly #replicaPool: ConnectionPool
  readonly #gatedPool: ConnectionPool | GatedPool

  constructor(options: DatabaseOptions, { logger, needed }: DatabaseDeps) {
    this.#options = options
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
    // Stamps show whether the replica is ours, but not whether it is whole.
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
  waitForRoom(): void {
    const { connectionTimeoutMillis = 0, query_timeout = 0 } = sessionConfig(primaryOf(this.#options))
    this.#pool.waitForRoom(connectionTimeoutMillis + query_timeout)
  }

  /** Returns a client for notifications, on a connection of the primary's pool. */
  listeningClient(): Promise<ListeningClient> {
    return this.#pool.listeningClient()
  }

  /** Tells whether the primary accepts new connections. */
  get logins(): Pick<LoginMonitor, 'refusal' | 'check'> {
    return this.#pool.logins
  }

  /** For further connections. They have the active key, even if it has left the settings. */
  get options(): DatabaseOptions {
    return { ...this.#options, keyringKeys: this.keyring.keys.map((key) => key.reveal()) }
  }

  /**
   * Returns true if a pooler in transaction mode is in front of the primary. Directly, this costs no round
   * trip.
   */
  async sharesSessions(): Promise<boolean> {
    const connection = await this.#pool.connect()
    connection.release()
    if (!connection.isPooled) return false
    return probeSharing(
      this.connectApart('probe', (config) => new PostgresSession(config)),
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
   * Returns the result of `make`: a connection to the primary outside the pool, e.g. to build an index. A
   * query must have found the primary before.
   * @param purpose  follows the application's name in pg_stat_activity
   * @param make     receives a pg client configuration without server-side limits, and the socket that it
   *   will use
   */
  connectApart<T>(purpose: string, make: (config: pg.ClientConfig, socket: Socket) => T): T {
    const { servers } = this.#pool
    const { route, socket } = servers.link()
    // This connection may be the first to notice a failover.
    socket.once('close', () => servers.doubt())
    const session = sessionConfig(primaryOf(this.#options))
    const own = {
      application_name: `${session.application_name} ${purpose}`,
      password: route.password ?? defaultPassword,
    }
    using _hidden = hideVariables()
    return make({ ...session, ...clientConfig(route, socket), ...own }, socket)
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

  /** Open connections stay, and new ones use the new passwords. The URLs must differ in nothing else. */
  changePasswords(secrets: Pick<DatabaseOptions, 'password' | 'url' | 'readUrl'>): void {
    const options = { ...this.#options, ...secrets }
    if (isDeepStrictEqual(options, this.#options)) return
    this.#options = options
    for (const pool of [this.#pool, this.#replicaPool]) pool.servers.doubt()
  }

  changeKeys(keyringKeys: readonly string[]): void {
    this.keyring.replace(keyringKeys)
  }

  /**
   * Runs `work` in a transaction and returns its log position. Any error in `work` rolls back.
   *
   * Making the constraints immediate fires the log's triggers, which lock the log. That, the read of the
   * position and the commit are sent as one message, so that a node paused in between cannot hold the lock.
   *
   * @param work   its handle is invalid afterwards. It can seal only with the option `seals`.
   * @throws {DatastoreAway} the connection failed before the commit was sent: nothing changed
   * @throws {DatastoreError} a statement or the commit was rejected: nothing changed
   * @throws {UserRevoked} `actor` is a `UserActor` that was revoked or has lost a role: nothing changed
   * @throws {OutcomeUnknown} the answer to the commit was lost, or only said that the session ends
   */
  async transaction<T>(
    work: (trx: Kysely<Tables>, sealing: Sealing) => Promise<T>,
    { actor, message, timeoutMs, subject, seals }: TransactionOptions,
  ): Promise<Committed<T>> {
    const connection = await this.#gatedPool.connectFor('write')
    if (timeoutMs !== undefined) connection.lockWaitMs = timeoutMs
    try {
      const opening = [
        'begin isolation level read committed',
        `set local troop.actor = ${literal(nameOfActor(actor ?? ''))}`,
        // The guard has locked the tables by then, so this is the wait for rows and for the log.
        `set local lock_timeout = ${connection.lockWaitMs}`,
      ]
      if (message) opening.push(`set local troop.message = ${literal(message)}`)
      if (timeoutMs !== undefined) opening.push(`set local statement_timeout = ${timeoutMs}`)
      const hasKeys = seals && !this.keyring.isEmpty
      if (hasKeys) opening.push(`select pg_advisory_xact_lock_shared(${keyringLock})`)
      if (subject !== undefined) opening.push(`select pg_advisory_xact_lock(${lockKeyOf(subject)})`)
      if (hasKeys) opening.push(newestActivation)
      const activation = await begin(connection, opening.join('; '), hasKeys === true)
      const sealing = activation ? new Sealing(this.keyring, activation) : noSealing
      if (timeoutMs !== undefined) connection.timeoutMs = timeoutMs + answerGraceMs
      const scope = new TransactionScope(connection)
      const value = await scope.run(() => work(createKysely(scope), sealing))
      return { value, ...(await commit(connection, actor)) }
    } catch (error) {
      await connection.rollback()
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
        const texts = statements.map((statement) => statement.compile(this.primary).sql)
        const results = await connection.query([...opening.splice(0), ...texts].join('; '))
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
   * Tries out whether a registration would succeed, without leaving an event. The update needs a commit with
   * a record in the WAL, which waits for the synchronous standbys.
   * @throws {DatastoreAway} {DatastoreError}
   */
  async requireWritable(): Promise<void> {
    const trial = sql`savepoint trial; select append_event('log', 'reset', null, null, 1); rollback to trial;
      update datastore_identity set server = server`
    await this.transaction((trx) => trial.execute(trx), { actor: null }).catch((error) => {
      if (error instanceof OutcomeUnknown)
        throw new DatastoreUnusable('locked', 'Postgres takes no changes, since a commit does not end')
      throw asRefusalOfWrites(error) ?? error
    })
  }

  /** Closes each connection as soon as it is released. Later queries throw {DatastoreError}. */
  async stop(): Promise<void> {
    await Promise.all([this.#pool.end(), this.#replicaPool.end()])
  }
}

/** @param destination  called again for each search, since passwords change */
function createPool(destination: () => Destination, logger: Logger): ConnectionPool {
  const config = {
    ...sessionConfig(destination()),
    max: destination().poolSize ?? 10,
    lockWaitMs: lockWaitMsOf(destination()),
  }
  const servers = new ServerFinder({
    candidates: () => listCandidates(destination()),
    timeoutMs: config.connectionTimeoutMillis as number,
    logger,
  })
  return new ConnectionPool(config, servers, logger)
}

/** Below the statement timeout, so that a blocked writer gets the more specific error. */
function lockWaitMsOf({ queryTimeoutMs = usualQueryTimeoutMs }: Destination): number {
  return Math.ceil(queryTimeoutMs * 0.8)
}

function sessionConfig(options: Destination): SessionConfig {
  const { connectTimeoutMs = 3000, queryTimeoutMs = usualQueryTimeoutMs, applicationName = 'troop' } = options
  return {
    application_name: applicationName,
    connectionTimeoutMillis: connectTimeoutMs,
    query_timeout: queryTimeoutMs + answerGraceMs,
    settings: {
      statement_timeout: queryTimeoutMs,
      lock_timeout: Math.min(lockAttemptMs, lockWaitMsOf(options)),
      ...(!options.mayIdleInTransaction && { idle_in_transaction_session_timeout: queryTimeoutMs }),
      // Releases the locks of a dead connection after 10 + 3 × 5 s instead of two hours.
      tcp_keepalives_idle: 10,
      tcp_keepalives_interval: 5,
      tcp_keepalives_count: 3,
      // Same as in the triggers, whose images are compared.
      timezone: 'UTC',
      // At a stricter level, one of two concurrent counts would fail.
      default_transaction_isolation: 'read committed',
    },
    schema: options.schema,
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

/** Postgres cannot store a zero byte, and one would truncate the message. */
function literal(text: string): string {
  return pg.escapeLiteral(text.replaceAll('\0', ''))
}

/** The hash is made here, since the server may log a statement, and the subject may hold a secret. */
function lockKeyOf(subject: string): number {
  return createHash('sha256').update(subject).digest().readUIntBE(0, 6)
}

interface Rows<T> {
  readonly command: string
  readonly rows: readonly T[]
}

/** See migrations/gateway/0025_users.ts. */
function userCheck(actor: Actor | null): string {
  if (actor === null || typeof actor === 'string') return 'select'
  return `select require_user(${literal(actor.userId)}, ${literal(JSON.stringify(actor.roles))})`
}

/** @param hasKeys  true if the last statement of `opening` selects the activation, which is then returned */
async function begin(
  connection: Connection,
  opening: string,
  hasKeys: boolean,
): Promise<Activation | undefined> {
  for (;;) {
    const opened = (await connection.query(opening)) as unknown as Rows<Activation>[]
    if (!hasKeys) return undefined
    const activation = opened.at(-1)?.rows[0] ?? noActivation
    if (connection.guard === undefined || expectsActivation(connection.guard, activation.id))
      return activation
    // The write has waited for an activation, so its guard is outdated, and would refuse the commit.
    await connection.rollback()
  }
}

async function commit(
  connection: Connection,
  actor: Actor | null,
): Promise<Pick<Committed<never>, 'stamp' | 'nodes'>> {
  // Nothing was sent, so nothing was committed.
  if (connection.failure !== undefined) throw new DatastoreAway(connection.failure)
  // A trigger may have been dropped since the transaction began. Now the written tables are locked against
  // that.
  const results = await connection
    .query<unknown>(
      `${connection.guard ?? 'select'}; set constraints all immediate; ${userCheck(actor)};
       select position, encode(digest, 'hex') as digest from events order by position desc limit 1;
       select name, coalesce(life, -1) as life, case when status = 'left' then
           greatest(0, refuses_after_ms - extract(epoch from clock_timestamp() - forced_at) * 1000)::bigint
         end as "lapsesMs",
         status <> 'left' and last_seen < clock_timestamp() - make_interval(secs => ttl_on_failure) as expired
       from nodes where status <> 'left' or forced_at >= clock_timestamp() - refuses_after_ms * interval '1 ms';
       commit`,
    )
    .catch((error) => {
      // Only a rejected statement proves that the commit after it was not executed.
      const refused = error instanceof DatastoreError && refusesStatement(error.cause)
      if (!refused) throw new OutcomeUnknown(error)
      if ((error.cause as pg.DatabaseError).constraint === 'require_user') throw new UserRevoked(error)
      if (error.sqlState !== undefinedObject) throw error
      throw new DatastoreUnusable('incomplete', 'the tables of the datastore are changing')
    })
  const [heads, lives, end] = (results as unknown as unknown[]).slice(-3) as [
    Rows<Stamp>,
    Rows<RegistrationRef>,
    Rows<never>,
  ]
  if (end?.command !== 'COMMIT') throw new DatastoreError('the datastore did not commit')
  const stamp = heads.rows[0]
  if (!stamp) throw new OutcomeUnknown(new DatastoreError('the log has no events'))
  return { stamp, nodes: lives.rows }
}
