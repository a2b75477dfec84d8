// One process's connection to the simulated datastore. Queries may arrive late, very late or not at all, and
// responses can be lost after the query has taken effect.

import { withTimeout } from '../../src/base/clock.ts'
import { Keyring } from '../../src/base/keyring.ts'
import type { Random } from '../../src/base/random.ts'
import type { Position } from '../../src/base/stamp.ts'
import {
  DatastoreAway,
  DatastoreError,
  DatastoreUnusable,
  OutcomeUnknown,
} from '../../src/datastore/postgres/errors.ts'
import { Gate, type Inspection } from '../../src/datastore/postgres/gate.ts'
import type { Subscribe, Subscription } from '../../src/event-log/notification-listener.ts'
import type { Datastore, State } from './datastore.ts'
import type { Network } from './network.ts'
import { OnlyConnection } from './only-connection.ts'
import type { Process } from './process.ts'
import type { Scheduler } from './scheduler.ts'

/** The datastore's machine. */
export const datastoreHost = '10.0.0.200'

/**
 * The defaults of src/datastore/postgres/database.ts, including the grace period for the server's own
 * timeout.
 */
const queryTimeoutMs = 6000
/** The time that the server needs for a statement. */
const serviceMs = { least: 0.05, most: 1.5 } as const
const slowAnswerMs = 40
const lockTimeoutMs = 4000
/** A server ends a transaction whose client is silent for this long. */
const idleTimeoutMs = 5000
/** Time in which a node notices that its listening connection is silent. */
const checkMs = 3500

/** The server's state: its availability, its open connections, and its locks. */
export class Server {
  readonly datastore: Datastore
  readonly network: Network
  readonly scheduler: Scheduler
  /** `down` refuses connections. `read-only` and `full` serve queries and reject writes. */
  mode: 'up' | 'down' | 'read-only' | 'full' = 'up'
  /** The share of the statements that fail with an error that the code has never seen. */
  errorPart = 0
  /** Machines that cannot open a connection for notifications, listed once for each active fault. */
  readonly deaf: string[] = []
  /** Machines for which the server is down, listed once for each active fault. */
  readonly refused: string[] = []
  /** Above 0, each process has only one connection, since the server rejects further ones. */
  crowds = 0
  /** Above 0, a commit keeps the log and its other locks, and stays invisible. */
  #standbyStalls = 0
  readonly #unreplicated: (() => void)[] = []
  /** Called for each shared commit, before its response is sent. */
  readonly sharedCommits = new Set<(host: string, made: number, of: number) => void>()
  readonly random: Random
  readonly #open = new Map<() => void, string>()
  readonly #subscriptions = new Map<() => void, string>()
  readonly #locks = new Map<string, { holder: object; waiting: (() => void)[] }>()

  constructor(datastore: Datastore, network: Network, random: Random) {
    this.datastore = datastore
    this.network = network
    this.scheduler = network.scheduler
    this.random = random
  }

  isDownFor(host: string): boolean {
    return this.mode === 'down' || this.refused.includes(host)
  }

  /** Returns the error with which a write fails now; undefined if the server accepts writes. */
  refusalOfWrites(): DatastoreError | undefined {
    if (this.mode === 'full') return new DatastoreError('could not extend file', undefined, '53100')
    if (this.mode !== 'read-only') return undefined
    return new DatastoreError('cannot execute in a read-only transaction', undefined, '25006')
  }

  /** Stalls the synchronous standby, until the returned function is called. */
  stallStandby(): () => void {
    this.#standbyStalls++
    return () => {
      if (--this.#standbyStalls === 0) for (const finish of this.#unreplicated.splice(0)) finish()
    }
  }

  whenReplicated(finish: () => void): void {
    if (this.#standbyStalls > 0) this.#unreplicated.push(finish)
    else finish()
  }

  /** Breaks the connections of one machine, or of all. */
  breakAll(host?: string): void {
    for (const [end, from] of [...this.#open]) if (host === undefined || from === host) end()
  }

  track(host: string, end: () => void): () => void {
    this.#open.set(end, host)
    return () => this.#open.delete(end)
  }

  /** Breaks the notification connection of that machine's node. */
  breakSubscriptions(host: string): void {
    for (const [end, whose] of [...this.#subscriptions]) if (whose === host) end()
  }

  trackSubscription(host: string, end: () => void): () => void {
    const untrack = this.track(host, end)
    this.#subscriptions.set(end, host)
    return () => {
      untrack()
      this.#subscriptions.delete(end)
    }
  }

  /**
   * The delay between a statement's snapshot and the sending of its response. It is mostly zero, and
   * sometimes long enough for a change to overtake the response.
   */
  answerMs(): number {
    return this.random.fraction() < 0.15 ? slowAnswerMs * this.random.fraction() : 0
  }

  serviceMs(): number {
    return serviceMs.least + (serviceMs.most - serviceMs.least) * this.random.fraction()
  }

  /**
   * Takes the lock for `holder`.
   * @returns false when another holder has it: `again` is called once it is released
   */
  lock(key: string, holder: object, again: () => void): boolean {
    const lock = this.#locks.get(key)
    if (lock) lock.waiting.push(again)
    else this.#locks.set(key, { holder, waiting: [] })
    return lock === undefined
  }

  isLocked(key: string): boolean {
    return this.#locks.has(key)
  }

  /** Passes the lock to the next waiter, if `holder` still has it. */
  unlock(key: string, holder: object): void {
    const lock = this.#locks.get(key)
    if (!lock || lock.holder !== holder) return
    this.#locks.delete(key)
    const { waiting } = lock
    for (const again of waiting) again()
  }
}

type Kind = 'read' | 'commit'
interface Reply<T> {
  resolve(value: T): void
  reject(error: Error): void
}

/** Is notified of each query of a process that the server has executed. */
export interface SessionWatcher {
  /** Reports a read of a cache key or of an entire table, with the state at that time. */
  read(key: string, state: State): void
  listens(isListening: boolean): void
  /** Reports a read of the log. */
  pulls(): void
  /**
   * Reports the response to a heartbeat in generation `life`. `standing` is the generation that held the
   * node's name then, or undefined if there was none.
   */
  beat(life: Position, standing: Position | undefined): void
  /** The server carries out a write. */
  commits(): void
  /** A registration has committed, or its response is lost. */
  registers(outcome: 'committed' | 'unknown'): void
}

/** Locks `key`, unless it is null, and returns the result of `look`. */
export type Statement = <T>(key: string | null, look: () => T) => Promise<T>

export interface Commit<T> {
  /** False if the commit does not wait for the log. */
  readonly hasChanges: boolean
  readonly finish: () => T
}

type Transaction<T> = (execute: Statement, tryLock: (key: string) => boolean) => Promise<Commit<T>>

export const logLock = 'log'

export class Session {
  readonly server: Server
  readonly watcher: SessionWatcher
  readonly keyring = new Keyring([])
  readonly gate = new Gate(this.keyring)
  readonly #replicaGate = new Gate(undefined)
  readonly #process: Process
  readonly #host: string
  readonly #only: OnlyConnection

  constructor(server: Server, process: Process, host: string, watcher: SessionWatcher) {
    this.server = server
    this.watcher = watcher
    this.#process = process
    this.#host = host
    this.#only = new OnlyConnection(process.clock)
  }

  get host(): string {
    return this.#host
  }

  /** One statement that writes nothing that is logged, or a transaction of one message. */
  ask<T>(execute: (datastore: Datastore) => T, kind: Kind = 'read'): Promise<T> {
    return this.#connected(() =>
      this.#pass<T>(this.gate, kind, (reply) => {
        const result = execute(this.server.datastore)
        if (kind === 'commit') this.watcher.commits()
        reply.resolve(result)
      }),
    )
  }

  askReplica<T>(execute: (datastore: Datastore) => T): Promise<T> {
    return this.#pass<T>(this.#replicaGate, 'read', (reply) => reply.resolve(execute(this.server.datastore)))
  }

  /**
   * As `migrateDatastore`. Its lock is not simulated, so the tables are created only if the inspection still
   * holds.
   */
  async migrate(): Promise<void> {
    const { datastore } = this.server
    const inspection = await this.inspect()
    if (!inspection.flaw) return
    await this.gate.requireMigratable(inspection)
    await this.#send<void>((reply) => {
      if (datastore.fingerprint === inspection.fingerprint) datastore.create()
      reply.resolve()
    }, 'commit')
  }

  /**
   * Runs the statements of `work`, then the commit that it returns. Locks are held until then, or until the
   * server ends the transaction because its client is paused or is cut off. A commit that has arrived
   * goes on without its client.
   * @param subjects  locked by the first statement
   */
  transaction<T>(work: Transaction<T>, subjects: readonly string[] = []): Promise<T> {
    return this.#connected(() => this.#transact(work, subjects))
  }

  #connected<T>(work: () => Promise<T>): Promise<T> {
    return this.server.crowds > 0 ? this.#only.use(work) : work()
  }

  async #transact<T>(work: Transaction<T>, subjects: readonly string[]): Promise<T> {
    const { scheduler, datastore } = this.server
    const holder = {}
    const locks = new Set<string>()
    let isCommitting = false
    const release = () => {
      if (isCommitting) return
      for (const key of locks) this.server.unlock(key, holder)
    }
    const forget = this.#process.onDeath(release)
    let isEnded = false
    let idle: { cancel(): void } | undefined
    const awaitNext = () => {
      idle?.cancel()
      idle = scheduler.after(idleTimeoutMs, () => {
        isEnded = true
        release()
      })
    }
    /** The fingerprint with which the first statement has passed the gate. */
    let guard: string | undefined
    const send = <S>(execute: (reply: Reply<S>) => void, kind: Kind) => {
      const run = (reply: Reply<S>) => {
        idle?.cancel()
        guard ??= datastore.fingerprint
        if (isEnded) reply.reject(new DatastoreAway(new Error('terminated: idle in transaction')))
        else execute(reply)
      }
      return guard === undefined ? this.#pass(this.gate, kind, run) : this.#send(run, kind)
    }
    /** Waits for each lock in turn. */
    const lock = (
      [key, ...rest]: readonly string[],
      onLocked: () => void,
      onTimeout: Reply<never>['reject'],
    ) => {
      if (key === undefined) return onLocked()
      let isWaiting = true
      let tooLong: { cancel(): void } | undefined
      const grab = () => {
        if (!isWaiting || !(locks.has(key) || this.server.lock(key, holder, grab))) return
        isWaiting = false
        tooLong?.cancel()
        locks.add(key)
        lock(rest, onLocked, onTimeout)
      }
      grab()
      if (!isWaiting) return
      tooLong = scheduler.after(lockTimeoutMs, () => {
        isWaiting = false
        isCommitting = false
        release()
        onTimeout(new DatastoreError('canceling statement due to lock timeout', undefined, '55P03'))
      })
    }
    const tryLock = (key: string) => {
      if (!this.server.isLocked(key))
        lock(
          [key],
          () => {},
          () => {},
        )
      return locks.has(key)
    }
    const statement: Statement = (key, look) =>
      send((reply) => {
        const answer = () => {
          // Postgres notices that a client has died when it sends the result, and rolls back.
          if (this.#process.state === 'dead') return release()
          awaitNext()
          try {
            reply.resolve(look())
          } catch (error) {
            reply.reject(error as Error)
          }
        }
        lock([...subjects.toSorted(), ...(key === null ? [] : [key])], answer, reply.reject)
      }, 'read')
    try {
      const { hasChanges, finish } = await work(statement, tryLock)
      return await send<T>((reply) => {
        const commit = () => {
          try {
            if (guard !== datastore.fingerprint)
              throw new DatastoreUnusable('incomplete', 'the tables of the database are changing')
            const result = finish()
            this.watcher.commits()
            reply.resolve(result)
          } catch (error) {
            reply.reject(error as Error)
          }
          isCommitting = false
          release()
        }
        isCommitting = true
        if (hasChanges) lock([logLock], () => this.server.whenReplicated(commit), reply.reject)
        else commit()
      }, 'commit')
    } finally {
      forget()
      // The rollback, or the loss of the connection, reaches the server over the network like any message.
      this.server.network.pipe(this.#host, datastoreHost).send(() => {
        idle?.cancel()
        release()
      })
    }
  }

  /** Like postgresSubscription: delivers notifications while it is connected, and none from before. */
  readonly subscribe: Subscribe = (hear) =>
    new SimulatedSubscription(this, this.#process, this.#host, (payload) =>
      this.#only.whenFree(() => hear(payload)),
    )

  #pass<T>(gate: Gate, kind: Kind, execute: (reply: Reply<T>) => void): Promise<T> {
    const { datastore } = this.server
    return gate.pass({
      inspect: () => this.inspect(),
      send: (fingerprint) =>
        this.#send<T>((reply) => {
          if (datastore.condition === 'no-tables')
            throw new DatastoreError('relation "events" does not exist', undefined, '42P01')
          if (fingerprint !== datastore.fingerprint)
            throw new DatastoreError('unrecognized configuration parameter', undefined, '42704')
          execute(reply)
        }, kind),
    })
  }

  inspect(): Promise<Inspection> {
    const { server } = this
    const inspect = () => ({
      ...server.datastore.inspect(),
      ...(server.mode === 'read-only' && { isReadOnly: true }),
    })
    return this.#send((reply) => reply.resolve(inspect()), 'read')
  }

  #send<T>(execute: (reply: Reply<T>) => void, kind: Kind): Promise<T> {
    const { network, scheduler } = this.server
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const process = this.#process
    let isOver = false
    const finish = (settle: () => void) =>
      process.deliver(() => {
        if (isOver) return
        isOver = true
        untrack()
        timer.cancel()
        settle()
      })
    const lost = (cause: string) => {
      const error = new Error(cause)
      return kind === 'commit' ? new OutcomeUnknown(new DatastoreAway(error)) : new DatastoreAway(error)
    }
    const back = network.pipe(datastoreHost, this.#host)
    const timer = process.clock.after(queryTimeoutMs, () => finish(() => reject(lost('Query read timeout'))))
    const untrack = this.server.track(this.#host, () =>
      back.send(() => finish(() => reject(lost('ECONNRESET')))),
    )
    const answer = (settle: () => void) => back.send(() => finish(settle), this.server.answerMs())
    network.pipe(this.#host, datastoreHost).send(() => {
      if (this.server.isDownFor(this.#host)) {
        return answer(() => reject(new DatastoreAway(new Error('ECONNREFUSED'))))
      }
      scheduler.after(this.server.serviceMs(), () => {
        if (this.server.isDownFor(this.#host)) return
        const refusal = this.#refusal(kind)
        if (refusal) return answer(() => reject(refusal))
        try {
          execute({
            resolve: (value) => answer(() => resolve(value)),
            reject: (error) => answer(() => reject(error)),
          })
        } catch (error) {
          answer(() => reject(error))
        }
      })
    })
    return promise
  }

  #refusal(kind: Kind): Error | undefined {
    const { errorPart, random } = this.server
    const refusal = kind === 'commit' && this.server.refusalOfWrites()
    if (refusal) return refusal
    if (errorPart === 0) return undefined
    const draw = random.fraction()
    return draw < errorPart ? unknownError(draw / errorPart) : undefined
  }
}

/**
 * Returns an error that no code can recognise: a made-up SQLSTATE, or a failure of the driver without any.
 */
function unknownError(draw: number): DatastoreError {
  const state = `Z${String(Math.floor(draw * 10_000)).padStart(4, '0')}`
  return new DatastoreError('something new has failed', undefined, draw < 0.2 ? undefined : state)
}

class SimulatedSubscription implements Subscription {
  readonly listening: Promise<void>
  readonly ended: Promise<never>
  readonly #end: (error: Error) => void
  #stopHearing = () => {}
  #isClosed = false

  constructor(
    { server, watcher }: Session,
    process: Process,
    host: string,
    hear: (payload: unknown) => void,
  ) {
    const { network, datastore } = server
    const { promise: ended, reject } = Promise.withResolvers<never>()
    this.ended = ended
    this.#end = (error) => {
      watcher.listens(false)
      this.#stopHearing()
      reject(error)
    }
    const listening = Promise.withResolvers<void>()
    this.listening = listening.promise
    this.ended.catch(() => undefined)
    this.listening.catch(() => undefined)

    const back = network.pipe(datastoreHost, host)
    const fail = (cause: string) => process.deliver(() => this.#end(new Error(cause)))
    network.pipe(host, datastoreHost).send(() => {
      if (server.isDownFor(host) || server.deaf.includes(host)) return back.send(() => fail('ECONNREFUSED'))
      const tell = (first: number) =>
        back.send(() => process.deliver(() => this.#isClosed || hear(String(first))))
      datastore.listeners.add(tell)
      const untrack = server.trackSubscription(host, () => {
        watcher.listens(false)
        this.#stopHearing()
        back.send(() => fail('ECONNRESET'))
      })
      this.#stopHearing = () => {
        datastore.listeners.delete(tell)
        untrack()
      }
      process.onDeath(() => this.#stopHearing())
      if (this.#isClosed) return this.#stopHearing()
      back.send(() =>
        process.deliver(() => {
          watcher.listens(true)
          listening.resolve()
        }),
      )
    })
    this.#check(server, process, host)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#stopHearing()
  }

  /** Periodically checks that the connection is alive. */
  #check(server: Server, process: Process, host: string): void {
    process.clock.after(checkMs / 2, () => {
      if (this.#isClosed) return
      let isAnswered = false
      const { network } = server
      const { promise, resolve } = Promise.withResolvers<void>()
      network.pipe(host, datastoreHost).send(() =>
        network.pipe(datastoreHost, host).send(() =>
          process.deliver(() => {
            isAnswered = true
            resolve()
          }),
        ),
      )
      withTimeout(process.clock, checkMs / 2, promise, () => new Error('Query read timeout')).then(
        () => this.#check(server, process, host),
        (error: Error) => isAnswered || this.#end(error),
      )
    })
  }
}
