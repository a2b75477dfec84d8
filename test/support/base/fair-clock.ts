// A clock for code that runs in the process of a test, together with its clients and servers.
import { type Clock, systemClock, type Timer } from '../../../src/base/clock.ts'

/** Interval at which an idle process notices that time passes. */
const tickMs = 1
/** A longer gap counts as only this much, so that many event loop iterations fit into each timeout. */
const gapMaxMs = 3

/**
 * Stops while the process is stalled. Otherwise a busy machine would let timeouts expire at once for clients
 * and servers that had no chance to send anything.
 */
class FairClock implements Clock {
  readonly now = systemClock.now
  #ms = 0
  #readAt: number | undefined
  #ticker: NodeJS.Timeout | undefined

  monotonic(): number {
    this.#ticker ??= setInterval(() => this.monotonic(), tickMs).unref()
    const now = systemClock.monotonic()
    this.#ms += Math.min(now - (this.#readAt ?? now), gapMaxMs)
    this.#readAt = now
    return this.#ms
  }

  after(delayMs: number, call: () => void): Timer {
    const endsAt = this.monotonic() + delayMs
    let timer: Timer
    const wait = (ms: number) => {
      timer = systemClock.after(ms, () => {
        const leftMs = endsAt - this.monotonic()
        // Timers of the system may be early by less than a millisecond.
        if (leftMs < 1) call()
        else wait(leftMs)
      })
    }
    wait(delayMs)
    return { cancel: () => timer.cancel() }
  }

  async sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    const endsAt = this.monotonic() + delayMs
    let leftMs = delayMs
    do {
      await systemClock.sleep(leftMs, signal)
      leftMs = endsAt - this.monotonic()
    } while (leftMs >= 1 && !signal?.aborted)
  }

  /** The ticks cost 3% of a core, which suites without this clock save. Its next use starts them again. */
  stopTicking(): void {
    clearInterval(this.#ticker)
    this.#ticker = undefined
  }
}

export const fairClock = new FairClock()
