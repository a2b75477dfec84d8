// The regular expression after `~` in an expression. It matches anywhere in a value, unless it begins with
// `^`.
import { capturesOf, matchesFolded, PathRegex, type RegexMatch } from '../regex/path-regex.ts'
import { withRe2Spelling } from '../regex/regex-dialect.ts'
import { containsInOrder, literalsOf } from '../regex/regex-literals.ts'
import { regexProgram, validateProgram } from '../regex/regex-programs.ts'

export interface ValueRegex {
  /** All values that match begin with this literal prefix. */
  readonly beginning: string
  /** Why the expression can't run. */
  readonly fault: string | undefined
  /**
   * True also if the expression can't run but the value contains its literals, so that it might have matched.
   * @param value  starts with `beginning`
   */
  matches(value: string): boolean
  /**
   * Like `matches`, but ignores case.
   * @param value  any result of `foldCase`
   */
  matchesFolded(value: string): boolean
  /**
   * Takes several times as long as `matches`.
   * @param value  a value that matches
   */
  match(value: string): RegexMatch
}

/**
 * Anchored expressions run like regexes in `paths`, so that routes which differ only in their literal prefix
 * share one program.
 */
export function valueRegexOf(regex: string): ValueRegex {
  const anchored = regex.startsWith('^') ? new PathRegex(PathRegex.mark + regex.slice(1)) : undefined
  // Without a literal prefix, the anchor may belong to the first alternative alone.
  return anchored?.beginning ? anchored : new SearchingRegex(withRe2Spelling(regex))
}

class SearchingRegex implements ValueRegex {
  readonly beginning = ''
  readonly #regex: string
  /** The literal strings that every match contains. */
  readonly #literals: readonly string[]

  constructor(regex: string) {
    const { beginning, others } = literalsOf(regex)
    this.#regex = regex
    this.#literals = [beginning, ...others]
  }

  get fault(): string | undefined {
    return validateProgram(this.#regex)
  }

  matches(value: string): boolean {
    return containsInOrder(value, this.#literals) && (regexProgram(this.#regex, value)?.test(value) ?? true)
  }

  matchesFolded(value: string): boolean {
    return matchesFolded(this.#regex, this.#literals, value)
  }

  match(value: string): RegexMatch {
    const matcher = regexProgram(this.#regex, value)?.matcher(value)
    if (!matcher?.find()) return { text: '', captures: undefined }
    const text = matcher.group(0) ?? ''
    return { text, captures: capturesOf(matcher, text) }
  }
}
