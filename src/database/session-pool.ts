// Opens, lends and closes the sessions with one server.
//
// Opening a session takes up to seven round trips, and a statement takes one. So a caller gets the first session that
// becomes free, whichever was opened for it. pg's own pool makes it wait for the new one.
import { systemClock, type Timer } from '../base/clock.ts'
import type { Session } from './session.ts'

export interface SessionPoolOptions {
  readonly create: () => Session
  readonly max: number
  /** Time that a caller waits for a session. */
  readonly waitMs: number
  /** A session that is unused for this long is closed, or tested if it is to stay warm. */
  readonly idleMs: number
  readonly onIdleLost: (error: unknown) => void
}

export interface PoolUse {
  readonly inUse: number
  readonly idle: number
  readonly waiting: number
}

/** No session was free in time, or opening one took too long. */
export class WaitTimeout extends Error {
  constructor() {
    super('timeout exceeded when trying to connect')
  }
}

interface Waiter {
  readonly resolve: (session: Session) => void
  readonly reject: (error: unknown) => void
  readonly timer: Timer
}

export class SessionPool {
  /** Limit of sessions. Lowering it closes no session. */
  max: number
  readonly #options: SessionPoolOptions
  /** Includes sessions that are opening. */
  readonly #sessions = new Set<Session>()
  /** Each with the caller that gets the error if it fails; undefined if it is to stay warm. */
  readonly #opening = new Map<Session, Waiter | undefined>()
  /** The last one is lent first, so that surplus sessions stay unused and are closed. */
  readonly #idle: { readonly session: Session; readonly timer: Timer }[] = []
  readonly #waiters = new Set<Waiter>()
  #warm = 0
  #ended: PromiseWithResolvers<void> | undefined

  constructor(options: SessionPoolOptions) {
    this.#options = options
    this.max = options.max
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
  async take(): Promise<Session> {
    const idle = this.#idle.pop()
    idle?.timer.cancel()
    return idle?.session ?? this.#wait()
  }

  /** @param isBroken  closes the idle sessions, too: they probably have the same fault, and each would cost a timeout */
  giveBack(session: Session, isBroken: boolean): void {
    if (isBroken) this.#close(session, ...this.#idle.map((idle) => idle.session))
    else this.#offer(session)
  }

  /** Keeps `count` sessions open while they are unused. Opens missing ones once; a failure shows in `size`. */
  keepWarm(count: number): void {
    this.#warm = count
    while (!this.#ended && this.size < Math.min(count, this.max)) void this.#open(undefined)
  }

  /** Serves the callers that wait, and resolves when all sessions are closed. */
  end(): Promise<void> {
    this.#ended ??= Promise.withResolvers()
    this.#close(...this.#idle.map(({ session }) => session))
    return this.#ended.promise
  }

  #wait(): Promise<Session> {
    const { promise, resolve, reject } = Promise.withResolvers<Session>()
    const timer = systemClock.after(this.#options.waitMs, () => {
      this.#dismiss(waiter)
      reject(new WaitTimeout())
      this.#proceed()
    })
    const waiter = { resolve, reject, timer }
    this.#waiters.add(waiter)
    this.#proceed()
    return promise
  }

  #dismiss(waiter: Waiter): void {
    waiter.timer.cancel()
    this.#waiters.delete(waiter)
  }

  #waitersWithOpening(): ReadonlySet<Waiter | undefined> {
    return new Set(this.#opening.values())
  }

  /** Opens a session for each caller as far as there is room, or completes `end`. */
  #proceed(): void {
    const withOpening = this.#waitersWithOpening()
    for (const waiter of this.#waiters) {
      if (this.size >= this.max) break
      if (!withOpening.has(waiter)) void this.#open(waiter)
    }
    if (!this.#ended || this.#waiters.size > 0) return
    for (const session of this.#opening.keys()) session.connection.stream.destroy()
    if (this.size === 0) this.#ended.resolve()
  }

  async #open(waiter: Waiter | undefined): Promise<void> {
    const session = this.#options.create()
    this.#sessions.add(session)
    this.#opening.set(session, waiter)
    session.on('error', (error) => this.#lose(session, error))
    try {
      await session.connect()
      this.#opening.delete(session)
      this.#offer(session)
    } catch (error) {
      this.#opening.delete(session)
      this.#sessions.delete(session)
      if (waiter) this.#dismiss(waiter)
      waiter?.reject(error)
    }
    this.#proceed()
  }

  #lose(session: Session, error: unknown): void {
    if (this.#idle.some((idle) => idle.session === session)) this.#options.onIdleLost(error)
    this.#close(session)
  }

  #offer(session: Session): void {
    if (!this.#sessions.has(session)) return
    const [waiter] = this.#waiters
    if (waiter) {
      this.#dismiss(waiter)
      waiter.resolve(session)
    } else if (this.#ended) {
      this.#close(session)
    } else {
      const timer = systemClock.after(this.#options.idleMs, () => void this.#review(session))
      this.#idle.push({ session, timer })
    }
  }

  /** A firewall or a failover can end a session without a word. A test finds that out before a request does. */
  async #review(session: Session): Promise<void> {
    if (this.size > this.#warm) return this.#close(session)
    this.#leaveIdle(session)
    try {
      await session.query('select')
      this.#offer(session)
    } catch (error) {
      this.#options.onIdleLost(error)
      this.#close(session)
    }
  }

  #leaveIdle(session: Session): void {
    const index = this.#idle.findIndex((idle) => idle.session === session)
    if (index >= 0) this.#idle.splice(index, 1)[0]?.timer.cancel()
  }

  #close(...sessions: readonly Session[]): void {
    for (const session of sessions) {
      this.#leaveIdle(session)
      if (this.#sessions.delete(session)) void session.close()
    }
    this.#proceed()
  }
}
