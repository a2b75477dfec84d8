// Finds how many sends a receiver handles at once. At one that works through them in turn, further sends only
// wait, until they time out and are repeated.

/** A send that takes twice as long as a single one, plus this margin, has waited at the receiver. */
const marginMs = 200

export class SendWindow {
  size = 1
  /** The duration of the last send that began alone. */
  #aloneMs = 0

  onSuccess(elapsedMs: number, wasAlone: boolean, sizeMax: number): void {
    if (wasAlone) this.#aloneMs = elapsedMs
    const hasWaited = elapsedMs > 2 * this.#aloneMs + marginMs
    this.size = hasWaited ? Math.ceil(this.size / 2) : Math.min(this.size + 1, sizeMax)
  }

  reset(): void {
    this.size = 1
  }
}
