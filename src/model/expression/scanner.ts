// Reads the text of an expression piece by piece, and names the place of a fault.

/** Characters of the rest that a message quotes. */
const quotedMax = 20

const blanks = /[ \t\r\n]*/y

export class Scanner {
  readonly #text: string
  /** The end of the last piece. */
  #end = 0

  constructor(text: string) {
    this.#text = text
  }

  /** Where the next piece begins. */
  get place(): number {
    blanks.lastIndex = this.#end
    blanks.test(this.#text)
    return blanks.lastIndex
  }

  get isAtEnd(): boolean {
    return this.place === this.#text.length
  }

  /**
   * Returns the next piece if it is `wanted`, and moves past it.
   * @param wanted  a text, or a sticky pattern
   */
  take(wanted: string | RegExp): string | undefined {
    const { place } = this
    const piece = this.#pieceAt(place, wanted)
    if (piece !== undefined) this.#end = place + piece.length
    return piece
  }

  /** @throws {SyntaxError} */
  require(wanted: string | RegExp, description: string): string {
    const piece = this.take(wanted)
    if (piece === undefined) throw this.unexpected(description)
    return piece
  }

  textSince(place: number): string {
    return this.#text.slice(place, this.#end)
  }

  unexpected(description: string): SyntaxError {
    const { place } = this
    if (this.isAtEnd) return new SyntaxError(`expected ${description} at the end`)
    const rest = this.#text.slice(place).replace(/\s+/g, ' ')
    const quoted = rest.length > quotedMax ? `${rest.slice(0, quotedMax).toWellFormed()}…` : rest
    return new SyntaxError(`expected ${description} at character ${place + 1}, got ${quoted}`)
  }

  #pieceAt(place: number, wanted: string | RegExp): string | undefined {
    if (typeof wanted === 'string') return this.#text.startsWith(wanted, place) ? wanted : undefined
    wanted.lastIndex = place
    return wanted.exec(this.#text)?.[0]
  }
}
