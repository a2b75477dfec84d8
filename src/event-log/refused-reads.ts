// Decides when a node gives up on a read of the log that is refused, and loads all rows instead.
import type { Position } from '../base/stamp.ts'

/**
 * A datastore that fails calls at random would fail the reload too, and the caches would be lost. It rarely
 * fails all reads of so long a time.
 */
const patienceMsMin = 5000
/** Bounds both how often a node loads while the log stays refused, and how long it lacks a change. */
const patienceMsMax = 30_000

export class RefusedReads {
  /** The first of the refusals in a row at one position. */
  #first: { readonly position: Position; readonly atMs: number } | undefined
  #patienceMs = patienceMsMin
  #gaveUpAtMs = Number.NEGATIVE_INFINITY

  /**
   * Records that the events after `position` exist and were refused. Returns true if the node should give up
   * now. Its patience doubles each time, until there is a quiet period.
   */
  record(position: Position, nowMs: number): boolean {
    if (this.#first?.position !== position) {
      this.#first = { position, atMs: nowMs }
      if (nowMs - this.#gaveUpAtMs > 2 * patienceMsMax) this.#patienceMs = patienceMsMin
    }
    if (nowMs - this.#first.atMs < this.#patienceMs) return false
    this.#first = undefined
    this.#gaveUpAtMs = nowMs
    this.#patienceMs = Math.min(2 * this.#patienceMs, patienceMsMax)
    return true
  }

  /** Ends the row of refusals. */
  clear(): void {
    this.#first = undefined
  }
}
