// Measures event-loop delay: how late a thread handles a request or message.
import type { Clock, Timer } from '../../base/clock.ts'
import type { Histogram } from '../../base/histogram.ts'

/** In ms. Timers are accurate to about 1 ms, and a delay of seconds indicates a failure. */
export const loopDelayBoundsMs = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10_000]

/**
 * A sample wakes an idle thread, which costs about 0.15 ms. Ten per second would be a fifth of an idle node's
 * CPU time.
 */
const defaultIntervalMs = 500

export class LoopDelay {
  readonly #clock: Clock
  readonly #histogram: Histogram
  #intervalMs = defaultIntervalMs
  #timer: Timer | undefined

  /** @param histogram  with `loopDelayBoundsMs`, written by this thread only */
  constructor(clock: Clock, histogram: Histogram) {
    this.#clock = clock
    this.#histogram = histogram
  }

  start(): void {
    const due = this.#clock.monotonic() + this.#intervalMs
    this.#timer = this.#clock.after(this.#intervalMs, () => {
      // A timer can fire slightly early, as it counts from the start of the loop iteration.
      this.#histogram.observe(Math.max(0, this.#clock.monotonic() - due))
      this.start()
    })
  }

  /**
   * Takes ten samples or more within the watchdog's limit. They are an idle worker's only heartbeats, and a
   * long gap between them would count as a stall.
   * @param limitMs  0 for no limit
   */
  fitStallLimit(limitMs: number): void {
    if (limitMs === 0 || limitMs / 10 >= this.#intervalMs) return
    this.#intervalMs = limitMs / 10
    this.stop()
    this.start()
  }

  stop(): void {
    this.#timer?.cancel()
  }
}
