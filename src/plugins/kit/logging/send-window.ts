// Finds how many sends a receiver handles at once. At one that works through them in turn, further sends only
// wait, until they time out and are repeated.

/** A send that takes twice as long as a single one, plus the margin, has waited at the receiver. */
const usually = { marginMs: 200, step: 1 }

/**
 * In a saturated worker, a send also waits for the worker itself. The window then grows faster too, or the
 * queue would be full before it is large enough.
 */
const whenSaturated = { marginMs: 2000, step: 8 }

export class SendWindow {
  size = 1
  /** The duration of the last send that began alone. */
  #aloneMs = 0

  onSuccess(elapsedMs: number, wasAlone: boolean, sizeMax: number, isSaturated: boolean): void {
    const { marginMs, step } = isSaturated ? whenSaturated : usually
    if (wasAlone) this.#aloneMs = elapsedMs
    const hasWaited = elapsedMs > 2 * this.#aloneMs + marginMs
    this.size = hasWaited ? Math.ceil(this.size / 2) : Math.min(this.size + step, sizeMax)
  }

  reset(): void {
    this.size = 1
  }
}
