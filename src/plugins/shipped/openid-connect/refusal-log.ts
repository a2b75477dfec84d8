// Logs why bearer tokens were refused. The client learns no reason, so the operator needs one.
import { Throttle } from '../../../base/throttle.ts'
import type { PluginHost } from '../../api/host.ts'

/** Strangers choose how many bad tokens they send, so each reason gets one line in this interval. */
const logIntervalMs = 10_000

export class RefusalLog {
  readonly #counts = new Map<string, { issuer: string; reason: string; requests: number }>()
  readonly #throttle: Throttle

  constructor({ clock, logger }: Pick<PluginHost, 'clock' | 'logger'>) {
    this.#throttle = new Throttle(clock, logIntervalMs, () => {
      for (const fields of this.#counts.values()) logger.info('bearer tokens were refused', fields)
      this.#counts.clear()
    })
  }

  /** @param reason  a constant text, without any part of the token */
  add(issuer: string, reason: string): void {
    const key = `${issuer} ${reason}`
    this.#counts.set(key, { issuer, reason, requests: (this.#counts.get(key)?.requests ?? 0) + 1 })
    this.#throttle.call()
  }

  stop(): void {
    this.#throttle.cancel()
  }
}
