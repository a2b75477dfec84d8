// Knows whether the server still accepts the login. Open connections outlive a changed password, so a node
// would otherwise learn of it when it restarts.
import { systemClock, type Timer } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { LoginRefused } from './errors.ts'
import { toDatastoreError } from './failure.ts'
import { remedyFor } from './remedy.ts'

/** Time from one login to the next trial, which costs the server a process. */
const trialIntervalMs = 300_000

/** The same while a login is refused or unproven. It bounds how long the warning outlives the repair. */
const refusedIntervalMs = 10_000

export class LoginMonitor {
  readonly #logIn: () => Promise<void>
  readonly #logger: Logger
  #refusal: LoginRefused | undefined
  #timer: Timer | undefined
  #isRunning = false
  #isUnproven = false

  /** @param logIn  opens a connection and closes it */
  constructor(logIn: () => Promise<void>, logger: Logger) {
    this.#logIn = logIn
    this.#logger = logger
  }

  /** Undefined once the server has accepted a login again. */
  get refusal(): LoginRefused | undefined {
    return this.#refusal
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
    this.#isUnproven = true
    return this.check()
  }

  onAccepted(): void {
    this.#isUnproven = false
    if (this.#refusal) this.#logger.info('the datastore accepts the login again')
    this.#refusal = undefined
    this.#schedule()
  }

  onFailed(cause: unknown): void {
    const error = toDatastoreError(cause, true)
    if (error instanceof LoginRefused) {
      if (!this.#refusal)
        this.#logger.warn('the datastore refuses new logins', { error, hint: remedyFor(error) })
      this.#refusal = error
    } else {
      this.#logger.debug('no further connection opened', { error })
    }
    this.#schedule()
  }

  #schedule(): void {
    this.#timer?.cancel()
    if (!this.#isRunning) return
    this.#timer = systemClock.after(
      this.#refusal || this.#isUnproven ? refusedIntervalMs : trialIntervalMs,
      () => void this.check(),
    )
  }
}
