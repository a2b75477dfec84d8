// RE2 rejects counts such as `{1,4096}` if they exceed 1000, alone or multiplied by the counts around them.
// Such a repetition is spelled out in smaller ones.

/** A part of a pattern in the syntax of RE2. */
export interface Piece {
  readonly text: string
  /** The number of characters and classes in the piece, with every repetition counted. */
  readonly size: number
  /** The highest product of nested counts in `text`. */
  readonly product: number
}

const productMax = 1000
/** A pattern of this size takes a few hundred milliseconds to compile. */
const sizeMax = 20_000

/** @throws {SyntaxError} */
export function concatenate(pieces: readonly Piece[]): Piece {
  return {
    text: pieces.map(({ text }) => text).join(''),
    size: checkSize(pieces.reduce((sum, { size }) => sum + size, 0)),
    product: Math.max(1, ...pieces.map(({ product }) => product)),
  }
}

/** @throws {SyntaxError} */
export function repeat({ text, size, product }: Piece, min: number, max: number): Piece {
  if (max < min) throw new SyntaxError('a count has its numbers out of order')
  const copies = Math.max(1, max === Infinity ? min : max)
  const total = checkSize(Math.max(1, size) * copies)
  const chunk = Math.floor(productMax / product)
  if (copies <= chunk) {
    return { text: `${text}{${min},${max === Infinity ? '' : max}}`, size: total, product: product * copies }
  }
  const chunks = `${text}{${chunk}}`.repeat(Math.floor(min / chunk))
  const optional = max === Infinity ? `${text}*` : upTo(text, max - min, chunk)
  return { text: `${chunks}${text}{${min % chunk}}${optional}`, size: total, product: product * chunk }
}

/** A plain series of `{0,1000}` could match a text in many ways, and each way would cost steps. */
function upTo(text: string, max: number, chunk: number): string {
  if (max <= chunk) return `${text}{0,${max}}`
  return `(?:${text}{${chunk}}${upTo(text, max - chunk, chunk)}|${text}{0,${chunk - 1}})`
}

function checkSize(size: number): number {
  if (size > sizeMax) throw new SyntaxError(`it has more than ${sizeMax} repetitions; use maxLength instead`)
  return size
}
