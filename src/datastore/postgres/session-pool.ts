// Opens, lends and closes the sessions with one server.
//
// Opening a session takes up to seven round trips, and a statement takes one. So a caller gets the first
// session that becomes free, whichever was opened for it. pg's own pool makes it wait for the new one.
//
// The invariants:
//   - While the pool has a session, no caller gets an error because the server rejects another session.
//   - Writes hold all open sessions only if there is just one. So other statements continue while writes wait
//     for a lock.
import { systemClock, type Timer } from '../../base/clock.ts'
import { yieldToEventLoop } from '../../base/event-loop.ts'
import { isServerFull } from './failure.ts'
import type { PostgresSession } from './session.ts'

export interface SessionPoolOptions {
  readonly create: () => PostgresSession
  readonly max: number
  /** Time that a caller waits for a session. */
  readonly waitMs: number
  /**
   * Extra time that a caller waits if the server has no free connections: as long as a statement may take.
   * Default 0.
   */
  readonly fullWaitMs?: number
  /** A session that is unused for this long is closed, or tested if it is to stay warm. */
  readonly idleMs: number
  readonly onIdleLost: (error: unknown) => void
  readonly onOpened?: (session: PostgresSession) => void
  /** Called when a further session did not open, and its caller waits for an existing one. */
  readonly onNotOpened?: (error: unknown) => void
}

/** `urgent` goes ahead of other waiting callers. `write` is a transaction that may wait a long time. */
export type Purpose = 'urgent' | 'read' | 'write'

export interface PoolUse {
  readonly inUse: number
  readonly idle: number
  readonly waiting: number
}

/** Keeps a pool small, at the price of a short wait when load begins. */
export interface SlowGrowth {
  /** The pool doubles whenever callers have been queuing without a break for this long. */
  readonly growAfterMs: number
  /** Replaces `idleMs` for all sessions but one. */
  readonly surplusIdleMs: number
}

/** Receives notifications on a session, which the pool keeps open and still lends to others. */
export interface SessionListener {
  readonly session: PostgresSession
  /** Called each `busyMs` while one caller holds the session. Postgres delivers no notification meanwhile. */
  onBusy(times: number): void
  /** @param error  undefined if the pool has closed the session, e.g. after a statement that failed */
  onClosed(error: unknown): void
}

/**
 * Bounds how long a slow statement hides a notification. Lower opens more sessions to a server that is slow
 * already.
 */
const busyMs = 1000

/**
 * Time for which no further session is opened after one has failed to open. Each attempt costs the server a
 * process.
 */
const openingPauseMs = 1000

/** No session was free in time, or opening one took too long. */
export class WaitTimeout extends Error {
  constructor() {
    super('timeout exceeded when trying to connect')
  }
}

interface Waiter {
  readonly purpose: Purpose
  readonly resolve: (session: PostgresSession) => void
  readonly reject: (error: unknown) => void
  timer: Timer
}

export class SessionPool {
  /** If undefined, a session is opened at once for each caller that finds none free. */
  slowGrowth: SlowGrowth | undefined
  readonly #options: SessionPoolOptions
  /** Includes sessions that are opening. */
  readonly #sessions = new Set<PostgresSession>()
  /**
   * The sessions that are opening, each with the caller that gets the error if it fails. The caller is
   * undefined for a session that is opened to keep the pool warm.
   */
  readonly #opening = new Map<PostgresSession, Waiter | undefined>()
  /** The last one is lent first, so that surplus sessions stay unused and are closed. */
  readonly #idle: { readonly session: PostgresSession; readonly timer: Timer }[] = []
  readonly #waiters = new Set<Waiter>()
  /** The waiters that are served first. */
  readonly #urgent = new Set<Waiter>()
  /** The sessions that are lent to writes. */
  readonly #writing = new Set<PostgresSession>()
  readonly #listeners = new Set<SessionListener>()
  /** One timer for each listening session that is in use. */
  readonly #busyTimers = new Map<PostgresSession, Timer>()
  /** Sessions that are closed when they are released. */
  readonly #retired = new WeakSet<PostgresSession>()
  /** Runs while callers queue in a pool with slow growth. */
  #growthTimer: Timer | undefined
  #pausedUntilMs = Number.NEGATIVE_INFINITY
  /** When the server last rejected a session because it was full. */
  #rejectedAtMs = Number.NEGATIVE_INFINITY
  #warmCount = 0
  #ended: PromiseWithResolvers<void> | undefined

  constructor(options: SessionPoolOptions) {
    this.#options = options
  }

  get size(): number {
    return this.#sessions.size
  }

  get use(): PoolUse {
    const idle = this.#idle.length
    const withOpening = this.#waitersWithOpening().intersection(this.#waiters).size
    return { inUse: this.size - idle, idle, waiting: this.#waiters.size - withOpening }
  }

  /** @throws {WaitTimeout} or the error of pg if the session that was opened for this caller fails */
  async take(purpose: Purpose = 'read'): Promise<PostgresSession> {
    const session = this.#idle.at(-1)?.session
    return session && this.#mayLend(session, purpose) ? this.#lend(session, purpose) : this.#wait(purpose)
  }

  /** Takes a specific session. Returns false if it is not idle. */
  takeIfIdle(session: PostgresSession): boolean {
    const isIdle = this.#isIdle(session)
    if (isIdle) this.#lend(session)
    return isIdle
  }

  /**
   * @param isBroken  closes the idle sessions, too: they probably have the same problem, and each would cost
   *   a timeout. A listening session is tested instead, since a full server would not replace it.
   */
  release(session: PostgresSession, isBroken: boolean): void {
    this.#writing.delete(session)
    if (isBroken) this.#discard(session)
    else this.#offer(session)
  }

  /** The caller must hold the listener's session. */
  addListener(listener: SessionListener): void {
    this.#listeners.add(listener)
    this.#unwatchBusy(listener.session)
    this.#lend(listener.session)
  }

  /**
   * @param isSubscribed  closes the session as soon as it is free, since the server would go on sending
   *   notifications
   */
  removeListener(listener: SessionListener, isSubscribed: boolean): void {
    const { session } = listener
    if (!this.#listeners.delete(listener) || this.#listens(session)) return
    if (isSubscribed) this.#retire(session)
  }

  /**
   * Closes each session as soon as it is free, also a listening one. New sessions may reach another server.
   */
  retireAll(isStale = (_session: PostgresSession) => true): void {
    for (const session of [...this.#sessions].filter(isStale)) this.#retire(session)
  }

  /**
   * Keeps `count` sessions open while they are unused. Opens missing ones once; a failure shows in `size`.
   */
  keepWarm(count: number): void {
    this.#warmCount = count
    while (!this.#ended && this.size < Math.min(count, this.#options.max)) void this.#open(undefined)
  }

  /** Serves the callers that wait, and resolves when all sessions are closed. */
  end(): Promise<void> {
    this.#ended ??= Promise.withResolvers()
    this.#proceed()
    return this.#ended.promise
  }

  #wait(purpose: Purpose): Promise<PostgresSession> {
    const { promise, resolve, reject } = Promise.withResolvers<PostgresSession>()
    const { waitMs, fullWaitMs = 0 } = this.#options
    const giveUp = () => {
      this.#dismiss(waiter)
      reject(new WaitTimeout())
      this.#proceed()
    }
    const timer = systemClock.after(waitMs, () => {
      const isFull = systemClock.monotonic() - this.#rejectedAtMs < waitMs + fullWaitMs
      if (isFull) waiter.timer = systemClock.after(fullWaitMs, giveUp)
      else giveUp()
    })
    const waiter = { purpose, resolve, reject, timer }
    this.#waiters.add(waiter)
    if (purpose === 'urgent') this.#urgent.add(waiter)
    this.#proceed()
    return promise
  }

  #dismiss(waiter: Waiter): void {
    waiter.timer.cancel()
    this.#waiters.delete(waiter)
    this.#urgent.delete(waiter)
    if (this.#waiters.size > 0) return
    this.#growthTimer?.cancel()
    this.#growthTimer = undefined
  }

  #waitersWithOpening(): ReadonlySet<Waiter | undefined> {
    return new Set(this.#opening.values())
  }

  /** Opens a session for each caller up to the pool's limit, or completes `end`. */
  #proceed(): void {
    // A write can be waiting although a session is idle, until another write loses its session.
    const idle = this.#idle.at(-1)?.session
    if (idle) this.#handOver(idle)
    this.#openUpTo(this.slowGrowth ? 1 : this.#options.max)
    if (this.slowGrowth && this.#waiters.size > 0) this.#growthTimer ??= this.#growLater(this.slowGrowth)
    if (!this.#ended || this.#waiters.size > 0) return
    if (this.#idle.length > 0) this.#close(...this.#idle.map(({ session }) => session))
    for (const session of this.#opening.keys()) session.connection.stream.destroy()
    if (this.size === 0) this.#ended.resolve()
  }

  #growLater({ growAfterMs }: SlowGrowth): Timer {
    const timer = systemClock.after(growAfterMs, async () => {
      // If this process was the slow one, the server's reply is in the socket already.
      await yieldToEventLoop()
      if (this.#growthTimer !== timer) return
      this.#growthTimer = undefined
      this.#openUpTo(2 * (this.size - this.#opening.size))
      this.#proceed()
    })
    return timer
  }

  #openUpTo(size: number): void {
    const limit = systemClock.monotonic() < this.#pausedUntilMs ? 1 : Math.min(size, this.#options.max)
    // Only writes wait while sessions are idle. If two are idle, further ones would not help them.
    if (this.#idle.length > 1) return
    const withOpening = this.#waitersWithOpening()
    for (const waiter of this.#waiters) {
      if (this.size >= limit) break
      if (!withOpening.has(waiter)) void this.#open(waiter)
    }
  }

  async #open(waiter: Waiter | undefined): Promise<void> {
    const session = this.#options.create()
    this.#sessions.add(session)
    this.#opening.set(session, waiter)
    session.on('error', (error) => this.#lose(session, error))
    try {
      await session.connect()
      this.#opening.delete(session)
      this.#options.onOpened?.(session)
      this.#offer(session)
    } catch (error) {
      this.#opening.delete(session)
      this.#sessions.delete(session)
      this.#onOpeningFailed(error, waiter)
    }
    this.#proceed()
  }

  /**
   * A full server may also reset a login or let it time out, so a pool with slow growth relies on its open
   * sessions in any case.
   */
  #onOpeningFailed(error: unknown, waiter: Waiter | undefined): void {
    const isRejected = this.size > 0 && isServerFull(error)
    if (isRejected) this.#rejectedAtMs = systemClock.monotonic()
    if (isRejected || (this.slowGrowth && this.size > this.#opening.size)) {
      this.#pausedUntilMs = systemClock.monotonic() + openingPauseMs
      this.#options.onNotOpened?.(error)
    } else if (waiter) {
      this.#dismiss(waiter)
      waiter.reject(error)
    }
  }

  #discard(session: PostgresSession): void {
    const idle = this.#idle.map((entry) => entry.session)
    for (const listening of idle.filter((entry) => this.#listens(entry))) void this.#test(listening)
    this.#close(session, ...idle.filter((entry) => !this.#listens(entry)))
  }

  #retire(session: PostgresSession): void {
    this.#retired.add(session)
    if (this.#isIdle(session)) this.#close(session)
  }

  #lose(session: PostgresSession, error: unknown): void {
    if (this.#isIdle(session)) this.#options.onIdleLost(error)
    this.#endListening(session, error)
    this.#close(session)
  }

  /** A pooler shares its few sessions among all nodes, so there writes get at most half of this pool. */
  #mayLend(session: PostgresSession, purpose: Purpose): boolean {
    if (purpose !== 'write' || this.#writing.size === 0) return true
    const writes = this.#writing.size + 1
    if (session.settings.isPooled && writes > this.#options.max / 2) return false
    return writes < this.size - this.#opening.size
  }

  /** Lends a free session to the first caller that may have it. Returns false if there is no such caller. */
  #handOver(session: PostgresSession): boolean {
    const waiters = this.#urgent.size > 0 ? this.#urgent : this.#waiters
    const waiter = waiters.values().find(({ purpose }) => this.#mayLend(session, purpose))
    if (!waiter) return false
    this.#dismiss(waiter)
    waiter.resolve(this.#lend(session, waiter.purpose))
    return true
  }

  #lend(session: PostgresSession, purpose: Purpose = 'read'): PostgresSession {
    if (purpose === 'write') this.#writing.add(session)
    this.#leaveIdle(session)
    if (this.#listens(session)) this.#watchBusy(session, 1)
    return session
  }

  #watchBusy(session: PostgresSession, times: number): void {
    const timer = systemClock.after(busyMs, () => {
      this.#watchBusy(session, times + 1)
      for (const listener of this.#listenersOf(session)) listener.onBusy(times)
    })
    this.#busyTimers.set(session, timer)
  }

  #unwatchBusy(session: PostgresSession): void {
    this.#busyTimers.get(session)?.cancel()
    this.#busyTimers.delete(session)
  }

  #offer(session: PostgresSession): void {
    if (!this.#sessions.has(session)) return
    this.#unwatchBusy(session)
    if (this.#retired.has(session) || (this.#ended && this.#waiters.size === 0)) this.#close(session)
    else if (!this.#handOver(session)) this.#enterIdle(session)
  }

  /**
   * A pool with slow growth lends a listening session first, so that the others close. Any other pool lends
   * it last.
   */
  #enterIdle(session: PostgresSession): void {
    const isSurplus = this.size > 1 && !this.#listens(session)
    const idleMs = this.slowGrowth && isSurplus ? this.slowGrowth.surplusIdleMs : this.#options.idleMs
    this.#idle.push({ session, timer: systemClock.after(idleMs, () => this.#onIdleTimeout(session)) })
    const rank = (entry: PostgresSession) => Number(this.#listens(entry)) * (this.slowGrowth ? 1 : -1)
    this.#idle.sort((a, b) => rank(a.session) - rank(b.session))
  }

  /**
   * Closes or tests a session whose idle time has run out. Sessions that are opening do not count: a full
   * pooler lets them wait, and would give this session's slot to another client.
   */
  #onIdleTimeout(session: PostgresSession): void {
    if (this.size - this.#opening.size > this.#warmCount && !this.#listens(session)) this.#close(session)
    else void this.#test(session)
  }

  /**
   * A firewall or a failover can drop a session silently. A test query detects that before a request does.
   */
  async #test(session: PostgresSession): Promise<void> {
    try {
      await this.#lend(session).query('select')
      this.#offer(session)
    } catch (error) {
      this.#options.onIdleLost(error)
      this.#lose(session, error)
    }
  }

  #listenersOf(session: PostgresSession): SessionListener[] {
    return [...this.#listeners].filter((listener) => listener.session === session)
  }

  #listens(session: PostgresSession): boolean {
    return this.#listeners.values().some((listener) => listener.session === session)
  }

  #endListening(session: PostgresSession, error?: unknown): void {
    this.#unwatchBusy(session)
    for (const listener of this.#listenersOf(session)) {
      this.#listeners.delete(listener)
      listener.onClosed(error)
    }
  }

  #isIdle(session: PostgresSession): boolean {
    return this.#idle.some((idle) => idle.session === session)
  }

  #leaveIdle(session: PostgresSession): void {
    const index = this.#idle.findIndex((idle) => idle.session === session)
    if (index >= 0) this.#idle.splice(index, 1)[0]?.timer.cancel()
  }

  #close(...sessions: readonly PostgresSession[]): void {
    for (const session of sessions) {
      this.#leaveIdle(session)
      this.#endListening(session)
      this.#writing.delete(session)
      if (this.#sessions.delete(session)) void session.close()
    }
    this.#proceed()
  }
}
