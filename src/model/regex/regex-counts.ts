// RE2 rejects repetition counts above 1,000, and multiplies nested ones. PCRE and Rust accept larger counts,
// so this file rewrites them as several small ones.
import { tokensOf } from './regex-tokens.ts'

/** A part of an expression. */
interface Piece {
  readonly text: string
  /** The text with groups that capture nothing, for copies: the numbers of the groups must stay. */
  readonly copy: string
  /** The largest product of nested counts in it. */
  readonly product: number
  /** Its characters and classes, with all counts written out. */
  readonly steps: number
}

interface Count {
  readonly least: number
  /** Infinite for `{2,}`. */
  readonly most: number
  /** `?` if fewer repetitions are preferred. */
  readonly laziness: string
}

const productMax = 1000

/** Large enough for PCRE's largest count, 65,535. A program of this size takes half a second to compile. */
const stepsMax = 70_000

/** The opening of a group: with a name, with flags, or plain. `(?i)` is an opening that is closed at once. */
const opening = /^\((?:\?P?<\w+>|\?[a-zA-Z-]*:?)?/
const counted = /^\{(0|[1-9]\d*)(?:(,)(0|[1-9]\d*)?)?\}$/
/** Operators and flags, which cannot have a count. */
const noAtom = /^[|*+?]$|^\(\?[a-zA-Z-]*\)$/
const quantifier = /^[*+?]|^\{\d/

/**
 * Returns an expression that matches the same strings, with counts that RE2 accepts. Syntax errors are left
 * for RE2 to report.
 * @param lengthMax  the maximum length of those strings. An upper count that they cannot exceed is left out,
 *   which keeps the program small.
 * @throws {RangeError} if the program would be too large
 */
export function withSmallCounts(regex: string, lengthMax: number): string {
  const outer: { readonly open: string; readonly pieces: Piece[] }[] = []
  let pieces: Piece[] = []
  let next = 0
  for (const { text, at, inClass } of tokensOf(regex)) {
    if (at < next) continue
    const [, least, comma, most] = counted.exec(text) ?? []
    if (inClass) pieces.push(plain(`${pieces.pop()?.text}${text}`))
    else if (text === '(') {
      const open = opening.exec(regex.slice(at))?.[0] ?? text
      outer.push({ open, pieces })
      pieces = []
      next = at + open.length
    } else if (text === ')') {
      const parent = outer.pop()
      if (!parent) return regex
      pieces = [...parent.pieces, groupOf(parent.open, join(pieces))]
    } else if (least !== undefined) {
      const repeated = pieces.pop()
      const laziness = regex[at + text.length] === '?' ? '?' : ''
      const count = { least: Number(least), most: comma ? Number(most || Infinity) : Number(least), laziness }
      next = at + text.length + laziness.length
      if (!repeated || noAtom.test(repeated.text) || count.most < count.least) return regex
      if (quantifier.test(regex.slice(next))) return regex
      pieces.push(repeat(repeated, count.most < lengthMax ? count : { ...count, most: Infinity }))
    } else pieces.push(...atomsOf(text))
  }
  return outer.length > 0 ? regex : requireSmall(join(pieces)).text
}

/** A count after `\Q…\E` repeats the last character alone. */
function atomsOf(token: string): Piece[] {
  if (!token.startsWith('\\Q')) return [plain(token)]
  return [...token.slice(2).replace(/\\E$/, '')].map((char) =>
    plain(`\\x{${char.codePointAt(0)?.toString(16)}}`),
  )
}

function plain(text: string): Piece {
  return { text, copy: text, product: 1, steps: 1 }
}

function groupOf(open: string, inner: Piece): Piece {
  const captures = open === '(' || open.endsWith('>')
  return { ...inner, text: `${open}${inner.text})`, copy: `${captures ? '(?:' : open}${inner.copy})` }
}

function join(pieces: readonly Piece[]): Piece {
  return {
    text: pieces.map(({ text }) => text).join(''),
    copy: pieces.map(({ copy }) => copy).join(''),
    product: pieces.reduce((most, { product }) => Math.max(most, product), 1),
    steps: pieces.reduce((sum, { steps }) => sum + steps, 0),
  }
}

function repeat(piece: Piece, count: Count): Piece {
  const times = Math.max(1, count.most === Infinity ? count.least : count.most)
  const { steps } = requireSmall({ steps: Math.max(1, piece.steps) * times })
  const chunk = Math.floor(productMax / piece.product)
  const product = piece.product * Math.min(times, chunk)
  if (times <= chunk)
    return { text: piece.text + formatCount(count), copy: piece.copy + formatCount(count), product, steps }
  const copy = inChunks(piece.copy, count, chunk)
  if (piece.text === piece.copy) return { text: copy, copy, product, steps }
  // A repeated group captures its last repetition.
  const before = inChunks(
    piece.copy,
    { ...count, least: Math.max(0, count.least - 1), most: count.most - 1 },
    chunk,
  )
  const text = `(?:${before}${piece.text})${count.least === 0 ? `?${count.laziness}` : ''}`
  return { text, copy, product, steps }
}

/**
 * `a{0,2500}` becomes `a{1000}(?:a{1000}a{0,500}|a{0,999})|a{0,999}`. In the shorter
 * `a{0,1000}a{0,1000}a{0,500}`, each character could belong to any of the parts, and matching would follow a
 * thousand paths at once.
 */
function inChunks(atom: string, { least, most, laziness }: Count, chunk: number): string {
  const counts = (from: number, to: number) => atom + formatCount({ least: from, most: to, laziness })
  const fullChunk = counts(chunk, chunk)
  const required = fullChunk.repeat(Math.floor(least / chunk)) + counts(least % chunk, least % chunk)
  if (most === Infinity) return required + counts(0, most)
  let optional = counts(0, (most - least) % chunk)
  for (let rest = most - least; rest >= chunk; rest -= chunk) {
    const [more, fewer] = [fullChunk + optional, counts(0, chunk - 1)]
    optional = laziness ? `(?:${fewer}|${more})` : `(?:${more}|${fewer})`
  }
  return required + optional
}

function formatCount({ least, most, laziness }: Count): string {
  return `{${least},${most === Infinity ? '' : most}}${laziness}`
}

function requireSmall<T extends Pick<Piece, 'steps'>>(piece: T): T {
  if (piece.steps <= stepsMax) return piece
  throw new RangeError(
    `repetitions are limited to ${stepsMax} characters, and nested repetitions multiply; + and * have no limit`,
  )
}
