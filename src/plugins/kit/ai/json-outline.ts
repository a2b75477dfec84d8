// Shortens a JSON text that arrives in pieces and is too long to hold. The result is still JSON.

/** The members of a response are at depth 1, or at depth 2 inside an event. */
const depthMax = 2

/** Longer than any id. */
const stringCharsMax = 2048

/** A longer outline is cut off, and so becomes invalid. */
const outlineCharsMax = 64 * 1024

/** Replaces deeply nested values with `null`, cuts long strings, and drops escape sequences. */
export class JsonOutline {
  text = ''
  #depth = 0
  /** The length of the current string; undefined outside of strings. */
  #stringChars: number | undefined
  #isEscaped = false

  write(piece: string): void {
    for (const char of piece) {
      if (this.text.length >= outlineCharsMax) return
      const kept =
        this.#stringChars === undefined ? this.#outside(char) : this.#inside(char, this.#stringChars)
      if (this.#depth <= depthMax) this.text += kept
    }
  }

  #outside(char: string): string {
    if (char === '"') this.#stringChars = 0
    if (char === '{' || char === '[') this.#depth++
    if (char !== '}' && char !== ']') return char
    return this.#depth-- > depthMax ? 'null' : char
  }

  #inside(char: string, length: number): string {
    if (this.#isEscaped || char === '\\') {
      this.#isEscaped = !this.#isEscaped
      return ''
    }
    this.#stringChars = char === '"' ? undefined : length + 1
    return char === '"' || length < stringCharsMax ? char : ''
  }
}
