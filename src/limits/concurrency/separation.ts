// Measures how long this node and a member have been apart: without a connection, or with different views.

/**
 * Longer than a redial, the verdict on a killed node, or the spread of a new view. Higher makes requests wait
 * longer in a partition.
 */
const apartLimitMs = 1000

export class Separation {
  #sinceMs: number | undefined
  #isLasting = false

  /** True if the holder's share applies. */
  get isLasting(): boolean {
    return this.#isLasting
  }

  /** Returns true if `isLasting` has changed. */
  observe(isApart: boolean, now: number): boolean {
    const before = this.#isLasting
    this.#sinceMs = isApart ? (this.#sinceMs ?? now) : undefined
    this.#isLasting = now - (this.#sinceMs ?? now) >= apartLimitMs
    return this.#isLasting !== before
  }
}
