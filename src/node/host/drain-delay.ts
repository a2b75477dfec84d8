// The time after `quit` in which a node is not ready and still serves, so that load balancers can stop
// sending traffic to it. The node stays a full member of the cluster meanwhile, since its requests need the
// newest configuration.
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'

export class DrainDelay {
  readonly #clock: Clock
  readonly #ended = new AbortController()
  /** On the monotonic clock. */
  #endsAtMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** 0 before and after the delay. */
  get remainingMs(): number {
    return Math.max(0, this.#endsAtMs - this.#clock.monotonic())
  }

  /**
   * Disables keep-alive in `workers`, so that clients reconnect elsewhere. Resolves after `delayMs`, or when
   * `end` is called.
   */
  async wait(delayMs: number, workers: { endKeepAlive(): void }, logger: Logger): Promise<void> {
    if (delayMs === 0) return
    this.#endsAtMs = this.#clock.monotonic() + delayMs
    workers.endKeepAlive()
    logger.info('draining', { delayMs })
    await this.#clock.sleep(delayMs, this.#ended.signal)
    logger.info('finishing open requests')
  }

  end(): void {
    this.#endsAtMs = 0
    this.#ended.abort()
  }
}
