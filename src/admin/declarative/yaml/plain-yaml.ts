// A fast parser for the subset of YAML that programs and most people write, including JSON. For a file of 16
// MB, the library takes up to ten times as long (34 s) and four times the memory (1.4 GB). Files with other
// syntax or with errors fall back to library-yaml.ts.
import { type Pair, type ScalarNode, type SyntaxNode, scalarAt } from './syntax.ts'

/** Thrown at any syntax that is left to the library, such as tags, anchors, multi-line scalars and errors. */
class OtherSyntax extends Error {}

const maxDepth = 50

/** Matches trailing spaces and a comment, up to the start of the next line. */
const lineEnd = / *(?: #[^\n]*)?(?:\n|$)/y
const blankLine = / *\n/y
const emptyLines = /(?: *(?:#[^\n]*)?\n)*/y
const restOfLine = /[^\n]*\n?/y
const indentation = / */y
const documentMark = /(?:---|\.\.\.)(?:[ \n]|$)/y
const keyEnd = /:(?=[ \n])/y
const literalStart = /\|-?\n(?= *[^ \n])/y
const escaped = /"(?:[^"\\\p{Cc}]|\\(?:["\\/bfnrt]|u[\da-fA-F]{4}))*"/uy
const quoted = /'(?:[^'\p{Cc}]|'')*'/uy

/** Matches an unquoted scalar, which ends at a colon before a space or at a # after a space. */
const plain = plainText('')
const plainInFlow = plainText(',[\\]{}')

function plainText(terminators: string): RegExp {
  const first = `[^\\s\\p{Cc}\\ufeff,[\\]{}#&*!|>'"%@\`?:-]|[?:-](?=[^\\s\\p{Cc},[\\]{}])`
  const inner = `[^\\n\\p{Cc}\\ufeff:#${terminators}]`
  return new RegExp(`(?:${first})(?:${inner}|:(?=[^\\s${terminators}])|(?<=\\S)#)*`, 'uy')
}

/** @returns  undefined if the text is outside the subset, and the library has to parse it */
export function parsePlainYaml(text: string): SyntaxNode | undefined {
  try {
    return new PlainParser(text).parse()
  } catch (error) {
    if (error instanceof OtherSyntax) return undefined
    throw error
  }
}

class PlainParser {
  readonly #text: string
  #offset = 0
  /**
   * The indentation of the current line, or the column after its last `- `. It is -1 at the end of the text.
   */
  #column = 0
  #depth = 0

  constructor(text: string) {
    this.#text = text
  }

  parse(): SyntaxNode {
    if (this.#text.startsWith('---\n')) this.#offset = 4
    this.#beginLine()
    const isFlow = this.#isNext('{') || this.#isNext('[')
    const root = isFlow ? this.#flow(/[ \n]*/y) : this.#block()
    if (isFlow) this.#endLine()
    if (this.#column >= 0 || root.kind !== 'map') throw new OtherSyntax()
    return root
  }

  #block(): SyntaxNode {
    if (++this.#depth > maxDepth) throw new OtherSyntax()
    const column = this.#column
    const node = this.#isItem() ? this.#list(column) : (this.#map(column) ?? this.#inline())
    this.#depth--
    return node
  }

  #list(column: number): SyntaxNode {
    const offset = this.#offset
    const items: SyntaxNode[] = []
    while (this.#column === column && this.#isItem()) {
      this.#offset++
      const spaces = this.#skipSpaces()
      if (this.#text[this.#offset] === '\n') throw new OtherSyntax()
      this.#column += 1 + spaces
      items.push(this.#block())
      if (this.#column > column) throw new OtherSyntax()
    }
    return { kind: 'list', offset, items }
  }

  #map(column: number): SyntaxNode | undefined {
    const offset = this.#offset
    const pairs: Pair[] = []
    while (this.#column === column) {
      const start = this.#offset
      const key = this.#isItem() ? undefined : this.#scalar(plain)
      if (!key || !this.#skip(keyEnd)) {
        // No key begins here. On the first line, the block may be a single value; on a later line, it is an
        // error.
        this.#offset = start
        if (pairs.length === 0) return undefined
        throw new OtherSyntax()
      }
      pairs.push({ key, value: this.#valueIn(column) })
      if (this.#column > column) throw new OtherSyntax()
    }
    return { kind: 'map', offset, pairs }
  }

  #valueIn(column: number): SyntaxNode {
    this.#skipSpaces()
    const start = this.#offset
    const header = this.#take(literalStart)
    if (header !== undefined) return scalarAt(start, this.#literal(column, header.includes('-')), false)
    if (!this.#skip(lineEnd)) return this.#inline()
    this.#beginLine()
    const isWithin = this.#column > column || (this.#column === column && this.#isItem())
    return isWithin ? this.#block() : scalarAt(start, '', true)
  }

  /** Reads a literal block (`|`): the lines that are indented by more than `column`. */
  #literal(column: number, isStripped: boolean): string {
    const start = this.#offset
    const indent = ' '.repeat(this.#skipSpaces())
    if (indent.length <= column) throw new OtherSyntax()
    const lines: string[] = []
    this.#offset = start
    for (let line = this.#lineIn(indent); line !== undefined; line = this.#lineIn(indent)) lines.push(line)
    while (lines.at(-1) === '\n') lines.pop()
    this.#beginLine()
    if (this.#column > column || lines.at(-1)?.trim() === '') throw new OtherSyntax()
    const text = lines.join('')
    return isStripped && text.endsWith('\n') ? text.slice(0, -1) : text
  }

  /**
   * Takes a line of a literal block with its line end. An empty line belongs to the block without being
   * indented.
   */
  #lineIn(indent: string): string | undefined {
    if (!this.#text.startsWith(indent, this.#offset)) return this.#skip(blankLine) ? '\n' : undefined
    this.#offset += indent.length
    return this.#take(restOfLine)
  }

  /** Reads a scalar or a flow collection that ends on the current line. */
  #inline(): SyntaxNode {
    const node = this.#isNext('{') || this.#isNext('[') ? this.#flow(indentation) : this.#scalar(plain)
    if (!node) throw new OtherSyntax()
    this.#endLine()
    return node
  }

  /** Reads a value in flow style. `spaces` matches the whitespace that may separate its tokens. */
  #flow(spaces: RegExp): SyntaxNode {
    const start = this.#offset
    const isMap = this.#isNext('{')
    if (!isMap && !this.#isNext('[')) {
      const scalar = this.#scalar(plainInFlow)
      if (!scalar) throw new OtherSyntax()
      return scalar
    }
    if (++this.#depth > maxDepth) throw new OtherSyntax()
    const items: (SyntaxNode | Pair)[] = []
    const end = isMap ? '}' : ']'
    this.#offset++
    this.#skip(spaces)
    while (!this.#isNext(end)) {
      if (items.length > 0) this.#expect(',', spaces)
      items.push(isMap ? this.#pair(spaces) : this.#flow(spaces))
      this.#skip(spaces)
    }
    this.#offset++
    this.#depth--
    return isMap
      ? { kind: 'map', offset: start, pairs: items as Pair[] }
      : { kind: 'list', offset: start, items: items as SyntaxNode[] }
  }

  #pair(spaces: RegExp): Pair {
    const key = this.#scalar(plainInFlow)
    this.#expect(':', spaces)
    if (!key || (key.isPlain && this.#text[this.#offset - 1] !== ' ')) throw new OtherSyntax()
    return { key, value: this.#flow(spaces) }
  }

  #scalar(unquoted: RegExp): ScalarNode | undefined {
    const start = this.#offset
    if (this.#isNext('"')) {
      const text = this.#take(escaped)
      return text === undefined ? undefined : scalarAt(start, JSON.parse(text), false)
    }
    if (this.#isNext("'")) {
      const text = this.#take(quoted)?.slice(1, -1).replaceAll("''", "'")
      return text === undefined ? undefined : scalarAt(start, text, false)
    }
    const text = this.#take(unquoted)
    return text === undefined
      ? undefined
      : scalarAt(start, text.endsWith(' ') ? text.replace(/ +$/, '') : text, true)
  }

  #isItem(): boolean {
    return this.#isNext('-') && /[ \n]/.test(this.#text[this.#offset + 1] ?? '\n')
  }

  #isNext(character: string): boolean {
    return this.#text[this.#offset] === character
  }

  #expect(character: string, spaces: RegExp): void {
    if (!this.#isNext(character)) throw new OtherSyntax()
    this.#offset++
    this.#skip(spaces)
  }

  #endLine(): void {
    if (!this.#skip(lineEnd)) throw new OtherSyntax()
    this.#beginLine()
  }

  #beginLine(): void {
    this.#skip(emptyLines)
    this.#column = this.#skipSpaces()
    if (this.#offset === this.#text.length) this.#column = -1
    else if (this.#column === 0 && this.#skip(documentMark)) throw new OtherSyntax()
  }

  /** Skips spaces, and returns their number. */
  #skipSpaces(): number {
    const start = this.#offset
    while (this.#isNext(' ')) this.#offset++
    return this.#offset - start
  }

  #take(pattern: RegExp): string | undefined {
    const start = this.#offset
    return this.#skip(pattern) ? this.#text.slice(start, this.#offset) : undefined
  }

  #skip(pattern: RegExp): boolean {
    pattern.lastIndex = this.#offset
    const isFound = pattern.test(this.#text)
    if (isFound) this.#offset = pattern.lastIndex
    return isFound
  }
}
