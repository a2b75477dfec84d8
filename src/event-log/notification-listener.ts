// Listens for notifications about new events, so that they are read at once. HeadPoller finds missed ones.
import { type BackoffOptions, backoffMs } from '../base/backoff.ts'
import type { Clock } from '../base/clock.ts'
import type { Logger } from '../base/logs/logger.ts'
import type { Random } from '../base/random.ts'
import type { Position } from '../base/stamp.ts'

/** A connection that receives notifications. */
export interface Subscription {
  /** Resolves when all further notifications will be received; rejects if that fails. */
  readonly listening: Promise<void>
  /** Rejects with the reason when the connection ends. */
  readonly ended: Promise<never>
  /** Closes the connection in any state. Resolves when the server has no session of it any more. */
  close(): Promise<void>
}

/** Opens a connection and passes every payload to `onPayload`. */
export type Subscribe = (onPayload: (payload: unknown) => void) => Subscription

export interface NotificationListenerDeps {
  readonly subscribe: Subscribe
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /**
   * Called with the first position of a transaction. Without one, a connection was opened, and earlier notifications
   * may be lost.
   */
  readonly onNotify: (position?: Position) => void
}

/** HeadPoller finds changes in the meantime, so there is no hurry. */
const retry: BackoffOptions = { initialMs: 100, maxMs: 5000 }

export class NotificationListener {
  readonly #deps: NotificationListenerDeps
  readonly #stopping = new AbortController()
  readonly #firstAttempt = Promise.withResolvers<void>()
  #running: Promise<void> | undefined

  constructor(deps: NotificationListenerDeps) {
    this.#deps = deps
  }

  /** Resolves after the first attempt, successful or not. Attempts continue after a failure. */
  start(): Promise<void> {
    this.#running ??= this.#run()
    return this.#firstAttempt.promise
  }

  /** Resolves when the server has no session of this listener any more. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#running
  }

  async #run(): Promise<void> {
    const { clock, random, logger } = this.#deps
    const { signal } = this.#stopping
    for (let attempt = 0; !signal.aborted; attempt++) {
      try {
        await this.#listenOnce(() => {
          attempt = 0
        })
      } catch (error) {
        if (attempt === 0) logger.warn('not listening to the datastore', { error })
        else logger.debug('still not listening to the datastore', { error })
      }
      this.#firstAttempt.resolve()
      await clock.sleep(backoffMs(attempt, retry, random), signal)
    }
    this.#firstAttempt.resolve()
  }

  /**
   * Listens on one connection until it ends.
   * @throws the reason, unless `stop` was called
   */
  async #listenOnce(onListening: () => void): Promise<void> {
    const { signal } = this.#stopping
    const { promise: stopped, resolve: stop } = Promise.withResolvers<void>()
    signal.addEventListener('abort', () => stop(), { once: true })
    if (signal.aborted) stop()
    const subscription = this.#deps.subscribe((payload) => this.#onPayload(payload))
    try {
      await Promise.race([subscription.listening, subscription.ended, stopped])
      if (signal.aborted) return
      onListening()
      this.#firstAttempt.resolve()
      this.#deps.onNotify()
      await Promise.race([subscription.ended, stopped])
    } finally {
      await subscription.close()
    }
  }

  /** Any database user can notify, so the payload may be something else. */
  #onPayload(payload: unknown): void {
    const position = Number(payload)
    if (Number.isSafeInteger(position) && position > 0) this.#deps.onNotify(position)
  }
}
