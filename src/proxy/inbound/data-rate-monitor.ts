// Enforces a minimum data rate.

export interface MinDataRate {
  /** Maximum time without data. */
  readonly graceMs: number
  /** Average rate after that time. 0 accepts any progress. */
  readonly bytesPerSecond: number
}

/**
 * A time budget. It starts at the grace period, elapsed time reduces it, and each byte adds some, up to the
 * grace period. So both a stall and a trickle exhaust it, and a fast burst does not buy a long pause.
 */
export class DataRateMonitor {
  #leftMs = Number.POSITIVE_INFINITY
  #bytes = 0
  /** The time of the last check. Undefined before the first check. */
  #at: number | undefined

  /** Refills the budget. Called while the peer is not expected to send or read. */
  restart(bytes: number, now: number): void {
    this.#leftMs = Number.POSITIVE_INFINITY
    this.#bytes = bytes
    this.#at = now
  }

  /**
   * Called by every periodic timeout check while data is expected. Time counts from the first call.
   * @param bytes  total bytes transferred so far
   */
  isTooSlow(bytes: number, now: number, { graceMs, bytesPerSecond }: MinDataRate): boolean {
    const moved = bytes - this.#bytes
    // With a rate of 0, one byte earns an infinite time, so it refills the budget.
    const earnedMs = moved === 0 ? 0 : (moved / bytesPerSecond) * 1000
    const beforeMs = Math.min(this.#leftMs, graceMs)
    this.#leftMs = Math.min(beforeMs - (now - (this.#at ?? now)) + earnedMs, graceMs)
    this.#bytes = bytes
    this.#at = now
    return this.#leftMs <= 0
  }
}
