// Splits a regular expression of a route into its smallest parts, so that it can be read without being
// compiled.

export interface Token {
  readonly text: string
  readonly at: number
  /** True after the opening bracket of a character class, up to and including the closing one. */
  readonly inClass: boolean
}

/**
 * An escape, the start of a character class, which can begin with a `]`, a number of repetitions, or one
 * character.
 */
const outside =
  /\\(?:[pPxuU]\{[^}]*\}|[pP].|x..|u[\da-fA-F]{4}|[0-7]{1,3}|Q.*?(?:\\E|$)|.)|\[\^?\]?|\{[\d, ]*\}|./suy
/** Between brackets: an escape, a class such as `[:alpha:]`, or one character. */
const inside = /\\(?:[pPxuU]\{[^}]*\}|u[\da-fA-F]{4}|.)|\[:\^?[a-z]+:\]|./suy

export function tokensOf(regex: string): Token[] {
  const tokens: Token[] = []
  let inClass = false
  for (let at = 0; at < regex.length; ) {
    const pattern: RegExp = inClass ? inside : outside
    pattern.lastIndex = at
    const text: string = pattern.exec(regex)?.[0] ?? regex.slice(at)
    tokens.push({ text, at, inClass })
    if (inClass) inClass = text !== ']'
    else inClass = text.startsWith('[')
    at += text.length
  }
  return tokens
}
