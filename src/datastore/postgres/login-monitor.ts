// Monitors whether the server still accepts the login. Open connections outlive a changed password, so a node
// would otherwise only detect the change when it restarts.
import { systemClock, type Timer } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { LoginRefused } from './errors.ts'
import { toDatastoreError } from './failure.ts'
import { remedyFor } from './remedy.ts'

/** Time from one login to the next trial, which costs the server a process. */
const trialIntervalMs = 300_000

/**
 * The interval while a login is rejected or unverified. It bounds how long the warning remains after a fix.
 */
const rejectedIntervalMs = 10_000

export class LoginMonitor {
  readonly #logIn: () => Promise<void>
  readonly #logger: Logger
  #rejection: LoginRefused | undefined
  #timer: Timer | undefined
  #isRunning = false
  #isUnverified = false

  /** @param logIn  opens a connection and closes it */
  constructor(logIn: () => Promise<void>, logger: Logger) {
    this.#logIn = logIn
    this.#logger = logger
  }

  /** Undefined once the server has accepted a login again. */
  get refusal(): LoginRefused | undefined {
    return this.#rejection
  }

  start(): void {
    this.#isRunning = true
    this.#schedule()
  }

  stop(): void {
    this.#isRunning = false
    this.#timer?.cancel()
  }

  /** Tries a login now. Never rejects. */
  check(): Promise<void> {
    return this.#logIn().then(
      () => this.onAccepted(),
      (error) => this.onFailed(error),
    )
  }

  /** Tries a login that has just changed, until the server accepts it. Never rejects. */
  checkChanged(): Promise<void> {
    this.#isUnverified = true
    return this.check()
  }

  onAccepted(): void {
    this.#isUnverified = false
    if (this.#rejection) this.#logger.info('the datastore accepts the login again')
    this.#rejection = undefined
    this.#schedule()
  }

  onFailed(cause: unknown): void {
    const error = toDatastoreError(cause, true)
    if (error instanceof LoginRefused) {
      if (!this.#rejection)
        this.#logger.warn('the datastore refuses new logins', { error, hint: remedyFor(error) })
      this.#rejection = error
    } else {
      this.#logger.debug('no further connection opened', { error })
    }
    this.#schedule()
  }

  #schedule(): void {
    this.#timer?.cancel()
    if (!this.#isRunning) return
    this.#timer = systemClock.after(
      this.#rejection || this.#isUnverified ? rejectedIntervalMs : trialIntervalMs,
      () => void this.check(),
    )
  }
}
