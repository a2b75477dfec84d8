// Extracts the literal strings from a route's regular expression. They narrow the choice among routes before
// any expression is compiled.
import { tokensOf } from './regex-tokens.ts'

/** What follows a character that may be absent or repeated. */
const quantifier = /^[?*+{]/

/** The literal strings that every match of a regular expression contains. */
export interface Literals {
  /** The literal prefix of all matches. */
  readonly beginning: string
  /** The length of the prefix in the expression's source, including escapes. */
  readonly length: number
  /** All matches have these after the beginning, in this order. */
  readonly others: readonly string[]
}

const noLiterals: readonly string[] = []

/** `/shops?/7` → `/shop` and `/7`; `/a\.b+` → `/a.`; `/x|/shop` → none. */
export function literalsOf(regex: string): Literals {
  const literals = ['']
  let length: number | undefined
  let depth = 0
  for (const { text: token, at, inClass } of tokensOf(regex)) {
    if (inClass) continue
    if (token === '(') depth++
    else if (token === ')') depth--
    else if (token === '|' && depth === 0) return { beginning: '', length: 0, others: noLiterals }
    // Escaped punctuation, except `\<` and `\>`: they are word boundaries in Kong.
    const char = /^\\[!-/:;=?@[-`{-~]$/.test(token) ? token.slice(1) : token
    const isLiteral = char !== token || /^[^\\^$.|?*+()[\]{}]$/u.test(token)
    if (!isLiteral || quantifier.test(regex.slice(at + token.length))) {
      length ??= at
      literals.push('')
    } else if (depth === 0) literals.push(literals.pop() + char)
  }
  const [beginning = '', ...others] = literals
  const found = otherMeaning.test(regex) ? noLiterals : others.filter((text) => text !== '')
  return { beginning, length: length ?? regex.length, others: found.length > 0 ? found : noLiterals }
}

/**
 * After these, a character need not stand for itself: flags that ignore case or whitespace, escapes with an
 * argument that `tokensOf` does not recognize, and a bracket between brackets.
 */
const otherMeaning = /\(\?\w*[ix]|\\[UNcgko]|\[[^\]]*\[/

/**
 * True if `text` contains all `parts`, in order. This is checked before an expression runs. Otherwise, most
 * of the thousands that could match a request would have to be compiled for it.
 */
export function containsInOrder(text: string, parts: readonly string[]): boolean {
  let from = 0
  for (const part of parts) {
    const at = text.indexOf(part, from)
    if (at < 0) return false
    from = at + part.length
  }
  return true
}
