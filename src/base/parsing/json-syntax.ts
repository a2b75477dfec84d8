// Validates JSON and finds its outermost members without building any value. By default, it accepts the same
// input as `JSON.parse` (https://www.rfc-editor.org/rfc/rfc8259#section-2), at any depth.

/**
 * Receives a member of the outermost object, or an element of the outermost array.
 * @param name  with its quotes and escapes; empty for an element
 */
export type JsonVisitor = (name: string, source: string) => void

interface Syntax {
  readonly scalar: RegExp
  readonly unescapedRun: RegExp
}

const strictSyntax: Syntax = {
  scalar: /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null/y,
  unescapedRun: /[ !#-[\]-\uffff]*/y,
}

/** Adds the numbers that Python writes, and line breaks and tabs in strings, which Kong's parser accepts. */
export const lenientSyntax: Syntax = {
  scalar: new RegExp(`${strictSyntax.scalar.source}|NaN|-?Infinity`, 'y'),
  unescapedRun: /[\t\n\r !#-[\]-\uffff]*/y,
}

const escapeSequence = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y

/** Returns false unless `text` is valid JSON. `visit` may have received the values before an error. */
export function visitJson(text: string, visit: JsonVisitor, syntax = strictSyntax): boolean {
  const reader = new Reader(text, syntax)
  let name = ''
  let start = 0
  do {
    if (reader.isInObject) {
      const nameStart = reader.skipSpace()
      if (!reader.takeString()) return false
      if (reader.depth === 1) name = text.slice(nameStart, reader.at)
      if (!reader.take(':')) return false
    }
    if (reader.depth === 1) start = reader.skipSpace()
    if (reader.open()) {
      if (!reader.close()) continue
    } else if (!reader.takeScalar()) return false
    // A value has ended here, and so may the containers around it.
    do if (reader.depth === 1) visit(name, text.slice(start, reader.at))
    while (reader.close())
    if (reader.depth > 0 && !reader.take(',')) return false
  } while (reader.depth > 0)
  return reader.skipSpace() === text.length
}

/** Each method that returns false has consumed at most white space, unless the text is invalid. */
class Reader {
  at = 0
  depth = 0
  readonly #text: string
  readonly #syntax: Syntax
  /** One byte for each open container, by depth: 1 for an object, 0 for an array. */
  #isObjectAt = new Uint8Array(64)

  constructor(text: string, syntax: Syntax) {
    this.#text = text
    this.#syntax = syntax
  }

  get isInObject(): boolean {
    return this.#isObjectAt[this.depth] === 1
  }

  open(): boolean {
    const isObject = this.take('{')
    if (!isObject && !this.take('[')) return false
    if (++this.depth === this.#isObjectAt.length) {
      const larger = new Uint8Array(2 * this.depth)
      larger.set(this.#isObjectAt)
      this.#isObjectAt = larger
    }
    this.#isObjectAt[this.depth] = isObject ? 1 : 0
    return true
  }

  close(): boolean {
    if (this.depth === 0 || !this.take(this.isInObject ? '}' : ']')) return false
    this.depth--
    return true
  }

  takeScalar(): boolean {
    return this.#text[this.skipSpace()] === '"' ? this.takeString() : this.#match(this.#syntax.scalar)
  }

  /** Matches piece by piece, because a single regular expression would need a stack entry for each escape. */
  takeString(): boolean {
    if (!this.take('"')) return false
    do this.#match(this.#syntax.unescapedRun)
    while (this.#text[this.at] === '\\' && this.#match(escapeSequence))
    return this.#text[this.at++] === '"'
  }

  take(character: string): boolean {
    if (this.#text[this.skipSpace()] !== character) return false
    this.at++
    return true
  }

  /** Returns the new position. */
  skipSpace(): number {
    for (; ; this.at++) {
      const next = this.#text[this.at]
      if (next !== ' ' && next !== '\n' && next !== '\r' && next !== '\t') return this.at
    }
  }

  #match(token: RegExp): boolean {
    token.lastIndex = this.at
    if (!token.test(this.#text)) return false
    this.at = token.lastIndex
    return true
  }
}
