/** Compares the pieces of a body with the bytes that it must have, again and again, and keeps no piece. */
export class ExpectedBytes {
  readonly #expected: Buffer
  #taken = 0

  constructor(expected: Buffer) {
    this.#expected = expected
  }

  take(piece: Buffer): 'wrong' | 'incomplete' | 'complete' {
    const start = this.#taken
    const end = start + piece.length
    if (end > this.#expected.length || piece.compare(this.#expected, start, end) !== 0) return 'wrong'
    this.#taken = end % this.#expected.length
    return end === this.#expected.length ? 'complete' : 'incomplete'
  }
}
