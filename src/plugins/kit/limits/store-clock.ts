// Estimates the clock of the counter store, which defines the rate limit windows, so that a call can carry
// the time at which it was made. An age would not do, since it does not grow while the call is in transit.
import type { Clock } from '../../../base/clock.ts'

export class StoreClock {
  readonly #clock: Clock
  #offsetMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Converts a time of this node. Both are in ms since 1970. */
  timeOf(nodeMs = this.#clock.now()): number {
    return nodeMs + this.#offsetMs
  }

  /**
   * The store has read `storeMs` between `sentAt`, by this node's clock, and now. The offset moves only as
   * far as that proves, so it stays 0 between clocks that agree, and is otherwise right within a round trip.
   */
  adjust(storeMs: number, sentAt: number): void {
    this.#offsetMs = Math.max(storeMs - this.#clock.now(), Math.min(this.#offsetMs, storeMs - sentAt))
  }
}
