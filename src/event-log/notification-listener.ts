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
  /**
   * Rejects with the reason when the connection is lost. Resolves if this node has closed it, to open another
   * one.
   */
  readonly ended: Promise<void>
  /** Ends the subscription in any state. The connection closes when no statement uses it. */
  close(): Promise<void>
}

/**
 * Listens on a connection and passes every payload to `onPayload`.
 * @param onDelayed  called regularly while a slow statement on that connection holds notifications back
 */
export type Subscribe = (onPayload: (payload: unknown) => void, onDelayed?: () => void) => Subscription

export interface NotificationListenerDeps {
  readonly subscribe: Subscribe
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /** Time from a notification to its call of `onNotify`. Default 0. */
  readonly delayMs?: number
  /**
   * Called with the first position of a commit. It is called without a position when a connection has opened,
   * since notifications may have been missed.
   */
  readonly onNotify: (position?: Position) => void
  /** Called regularly while a slow statement holds notifications back. They arrive when it ends. */
  readonly onDelayed: () => void
}

/** Reconnects may back off for seconds, since HeadPoller finds changes in the meantime. */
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

  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#running
  }

  async #run(): Promise<void> {
    const { clock, random, logger } = this.#deps
    const { signal } = this.#stopping
    let hasWarned = false
    for (let attempt = 0; !signal.aborted; attempt++) {
      try {
        await this.#listenOnce(() => {
          attempt = 0
          hasWarned = false
        })
      } catch (error) {
        if (hasWarned) logger.debug('still not listening to the datastore', { error })
        else logger.warn('not listening to the datastore', { error })
        hasWarned = true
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
    const onAbort = () => stop()
    signal.addEventListener('abort', onAbort)
    if (signal.aborted) stop()
    const subscription = this.#deps.subscribe((payload) => this.#onPayload(payload), this.#deps.onDelayed)
    try {
      await Promise.race([subscription.listening, subscription.ended, stopped])
      if (signal.aborted) return
      onListening()
      this.#firstAttempt.resolve()
      this.#deps.onNotify()
      await Promise.race([subscription.ended, stopped])
    } finally {
      signal.removeEventListener('abort', onAbort)
      await subscription.close()
    }
  }

  /** Any database user can notify, so the payload may be something else. */
  #onPayload(payload: unknown): void {
    const position = Number(payload)
    if (!Number.isSafeInteger(position) || position <= 0) return
    const { clock, delayMs, onNotify } = this.#deps
    if (delayMs) clock.after(delayMs, () => onNotify(position))
    else onNotify(position)
  }
}
