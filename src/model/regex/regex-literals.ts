// The plain texts in a regular expression of a route. They narrow the choice among routes before any
// expression is compiled.
import { tokensOf } from './regex-tokens.ts'

/** What follows a character that may be absent or repeated. */
const quantifier = /^[?*+{]/

/** Texts that a regular expression can only match as they are. */
export interface Literals {
  /** All matches start with it. */
  readonly beginning: string
  /** Of the beginning, as the expression spells it. */
  readonly length: number
  /** All matches have these after the beginning, in this order. */
  readonly others: readonly string[]
}

const noTexts: readonly string[] = []

/** `/shops?/7` → `/shop` and `/7`; `/a\.b+` → `/a.`; `/x|/shop` → none. */
export function literalsOf(regex: string): Literals {
  const texts = ['']
  let length: number | undefined
  let depth = 0
  for (const { text: one, at, inClass } of tokensOf(regex)) {
    if (inClass) continue
    if (one === '(') depth++
    else if (one === ')') depth--
    else if (one === '|' && depth === 0) return { beginning: '', length: 0, others: noTexts }
    // Escaped punctuation, except `\<` and `\>`: they are edges of words in Kong.
    const char = /^\\[!-/:;=?@[-`{-~]$/.test(one) ? one.slice(1) : one
    const isLiteral = char !== one || /^[^\\^$.|?*+()[\]{}]$/u.test(one)
    if (!isLiteral || quantifier.test(regex.slice(at + one.length))) {
      length ??= at
      texts.push('')
    } else if (depth === 0) texts.push(texts.pop() + char)
  }
  const [beginning = '', ...others] = texts
  const found = otherMeaning.test(regex) ? noTexts : others.filter((text) => text !== '')
  return { beginning, length: length ?? regex.length, others: found.length > 0 ? found : noTexts }
}

/**
 * After these, a character need not stand for itself: flags that ignore case or blanks, escapes with an
 * argument that `tokensOf` does not know, and a bracket between brackets.
 */
const otherMeaning = /\(\?\w*[ix]|\\[UNcgko]|\[[^\]]*\[/

/**
 * True if `text` has all `parts`, in their order. Asked before an expression is: of thousands that could
 * match a request, most would have to be compiled for it.
 */
export function hasTexts(text: string, parts: readonly string[]): boolean {
  let from = 0
  for (const part of parts) {
    const at = text.indexOf(part, from)
    if (at < 0) return false
    from = at + part.length
  }
  return true
}
