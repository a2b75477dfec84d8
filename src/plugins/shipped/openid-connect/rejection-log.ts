// Logs why bearer tokens were rejected. The client gets no reason, so the operator needs it in the log.
import { Throttle } from '../../../base/throttle.ts'
import type { PluginHost } from '../../api/host.ts'

/**
 * Unauthenticated clients control how many bad tokens they send, so each reason gets one line in this
 * interval.
 */
const logIntervalMs = 10_000

export class RejectionLog {
  readonly #counts = new Map<string, { issuer: string; reason: string; requests: number }>()
  readonly #throttle: Throttle

  constructor({ clock, logger }: Pick<PluginHost, 'clock' | 'logger'>) {
    this.#throttle = new Throttle(clock, logIntervalMs, () => {
      for (const fields of this.#counts.values()) logger.info('bearer tokens were refused', fields)
      this.#counts.clear()
    })
  }

  /** @param reason  a constant string, without any part of the token */
  add(issuer: string, reason: string): void {
    const key = `${issuer} ${reason}`
    this.#counts.set(key, { issuer, reason, requests: (this.#counts.get(key)?.requests ?? 0) + 1 })
    this.#throttle.call()
  }

  stop(): void {
    this.#throttle.cancel()
  }
}
