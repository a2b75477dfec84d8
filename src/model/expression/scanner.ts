// Reads a route's expression token by token, and reports the position of a syntax error.

/** The most characters of the remaining input that an error message quotes. */
const quotedMax = 20

const whitespace = /[ \t\r\n]*/y

export class Scanner {
  readonly #text: string
  /** The end of the last token. */
  #end = 0

  constructor(text: string) {
    this.#text = text
  }

  /** Where the next token begins. */
  get position(): number {
    whitespace.lastIndex = this.#end
    whitespace.test(this.#text)
    return whitespace.lastIndex
  }

  get isAtEnd(): boolean {
    return this.position === this.#text.length
  }

  /**
   * Returns the next token if it is `wanted`, and moves past it.
   * @param wanted  a string, or a sticky pattern
   */
  take(wanted: string | RegExp): string | undefined {
    const { position } = this
    const token = this.#tokenAt(position, wanted)
    if (token !== undefined) this.#end = position + token.length
    return token
  }

  /** @throws {SyntaxError} */
  require(wanted: string | RegExp, description: string): string {
    const token = this.take(wanted)
    if (token === undefined) throw this.unexpected(description)
    return token
  }

  textSince(position: number): string {
    return this.#text.slice(position, this.#end)
  }

  unexpected(description: string): SyntaxError {
    const { position } = this
    if (this.isAtEnd) return new SyntaxError(`expected ${description} at the end`)
    const rest = this.#text.slice(position).replace(/\s+/g, ' ')
    const quoted = rest.length > quotedMax ? `${rest.slice(0, quotedMax).toWellFormed()}…` : rest
    return new SyntaxError(`expected ${description} at character ${position + 1}, got ${quoted}`)
  }

  #tokenAt(position: number, wanted: string | RegExp): string | undefined {
    if (typeof wanted === 'string') return this.#text.startsWith(wanted, position) ? wanted : undefined
    wanted.lastIndex = position
    return wanted.exec(this.#text)?.[0]
  }
}
