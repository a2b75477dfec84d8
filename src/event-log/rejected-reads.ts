// Decides when a node stops retrying a read of the event log that the datastore keeps rejecting, and performs
// a full reload instead.
import type { Position } from '../base/stamp.ts'

/**
 * The shortest time for which reads are retried. A datastore that fails calls at random would fail the reload
 * too, and the caches would be lost. But it rarely fails all reads for this long.
 */
const retryPeriodMsMin = 5000
/** Bounds both how often a node reloads while its log reads are rejected, and how long it lacks a change. */
const retryPeriodMsMax = 30_000

export class RejectedReads {
  /** The first of the consecutive rejections at one position. */
  #first: { readonly position: Position; readonly atMs: number } | undefined
  #retryPeriodMs = retryPeriodMsMin
  #gaveUpAtMs = Number.NEGATIVE_INFINITY

  /**
   * Records that the events after `position` exist, but that reading them was rejected. Returns true if the
   * node should give up now. The retry period doubles each time, until there is a quiet period.
   */
  record(position: Position, nowMs: number): boolean {
    if (this.#first?.position !== position) {
      this.#first = { position, atMs: nowMs }
      if (nowMs - this.#gaveUpAtMs > 2 * retryPeriodMsMax) this.#retryPeriodMs = retryPeriodMsMin
    }
    if (nowMs - this.#first.atMs < this.#retryPeriodMs) return false
    this.#first = undefined
    this.#gaveUpAtMs = nowMs
    this.#retryPeriodMs = Math.min(2 * this.#retryPeriodMs, retryPeriodMsMax)
    return true
  }

  /** Resets the series of consecutive rejections. */
  clear(): void {
    this.#first = undefined
  }
}
