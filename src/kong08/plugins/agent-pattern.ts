// Compiles the User-Agent patterns of the bot-detection plugin for APIs. Version 0.1.0 had its own syntax,
// which is nearly a subset of RE2's. The rest is translated, so that RE2 runs all patterns, in linear time.
import { compilePattern, type Pattern } from '../../plugins/kit/pattern.ts'

/** @throws {Error} as `compilePattern` */
export function compileAgentPattern(source: string): Pattern {
  try {
    return compilePattern(source, widenSpaces)
  } catch (error) {
    try {
      return compilePattern(source, (text) => widenSpaces(unfoldGroups(withPlainClasses(text))))
    } catch {
      // The first error is about the syntax that the manual describes.
      throw error
    }
  }
}

/** Matches quoted text, an escape or a character class in RE2 syntax. */
const escapeOrClass = /\\Q.*?(?:\\E|$)|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]\\])*\]/gs

/** Lets `\s` match U+00A0, the only other space that a header can contain. */
function widenSpaces(source: string): string {
  return source.replace(escapeOrClass, (token) => {
    if (token.startsWith('[')) return token.replace(/\\./gs, (escaped) => spaces[escaped] ?? escaped)
    return spaces[token] ? `[${spaces[token]}]` : token
  })
}

const spaces: Readonly<Record<string, string>> = {
  '\\s': '\\s\\p{Zs}',
  '\\S': '\\x21-\\x9f\\xa1-\\xff',
}

/** Matches one element of a pattern of 0.1.0. */
const element = /\\.|\[\^?\]?(?:\\.|[^\]\\])*\]|\((?:\?i\)|\?:)?|\{\d+(?:,\d*)?\}\??|./gs

/** In a class of 0.1.0, `[` stands for itself, and so does `-` after an escape. */
function withPlainClasses(source: string): string {
  return source.replace(element, (token) => {
    if (!token.startsWith('[')) return token
    const members = token.slice(1).replace(/(\\.)(-?)|\[/gs, (_, escaped, dash) => {
      if (!escaped) return '\\['
      return dash ? `${escaped}\\-` : escaped
    })
    return `[${members}`
  })
}

/** 0.1.0 accepted patterns of up to this many steps, with their repetitions written out. */
const stepsMax = 2000

interface Piece {
  readonly text: string
  readonly steps: number
}

/** Writes out the counted repetitions of groups. RE2 rejects nested counts whose product exceeds 1,000. */
function unfoldGroups(source: string): string {
  const outer: Piece[][] = []
  let pieces: Piece[] = []
  for (const token of source.match(element) ?? []) {
    if (token === '(' || token === '(?:') {
      outer.push(pieces)
      pieces = []
    } else if (token === ')') {
      const { text, steps } = join(pieces)
      pieces = required(outer.pop())
      pieces.push({ text: `(?:${text})`, steps: steps + 1 })
    } else if (/^\{\d/.test(token)) pieces.push(repeat(required(pieces.pop()), token))
    else pieces.push({ text: token, steps: /^(?:[|*+?]|\(\?i\))$/.test(token) ? 0 : 1 })
  }
  if (outer.length > 0) throw new SyntaxError('a group is not closed')
  return join(pieces).text
}

/** @param count  for example `{2}`, `{2,}` or `{2,5}?` */
function repeat({ text, steps }: Piece, count: string): Piece {
  const [least = 0, most = least] = (count.match(/\d+/g) ?? []).map(Number)
  const isOpen = count.includes(',}')
  // A piece without steps, such as `(a){0}`, still has source text that would be written out.
  const total = Math.max(steps, 1) * (isOpen ? least + 1 : most)
  if (most < least || total > stepsMax) throw new SyntaxError('has too many repetitions')
  if (!text.startsWith('(?:')) return { text: text + count, steps: total }
  const rest = isOpen ? `${text}*` : `${text}?`.repeat(most - least)
  return { text: `(?:${text.repeat(least)}${rest})`, steps: total }
}

function join(pieces: readonly Piece[]): Piece {
  const steps = pieces.reduce((sum, piece) => sum + piece.steps, 0)
  if (steps > stepsMax) throw new SyntaxError('has too many repetitions')
  return { text: pieces.map(({ text }) => text).join(''), steps }
}

function required<T>(before: T | undefined): T {
  if (before === undefined) throw new SyntaxError('a ) or a count has nothing before it')
  return before
}
