// Measures how long this node and another member have been separated: without a connection, or with different
// views (member lists).

/**
 * Longer than a reconnect, the detection of a killed node, or the propagation of a new view. A higher value
 * makes requests wait longer in a partition.
 */
const separationLimitMs = 1000

export class Separation {
  #sinceMs: number | undefined
  #isLasting = false

  /**
   * True once the separation has lasted so long that the node which requests limit-conn permits falls back to
   * its fixed share of the limit.
   */
  get isLasting(): boolean {
    return this.#isLasting
  }

  /** Returns true if `isLasting` has changed. */
  observe(isSeparated: boolean, now: number): boolean {
    const before = this.#isLasting
    this.#sinceMs = isSeparated ? (this.#sinceMs ?? now) : undefined
    this.#isLasting = now - (this.#sinceMs ?? now) >= separationLimitMs
    return this.#isLasting !== before
  }
}
