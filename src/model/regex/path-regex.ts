// A regular expression for the beginning of a path.
import type { Matcher } from 're2js'
import { foldCase } from '../../base/letter-case.ts'
import { memoize } from '../../base/memoize.ts'
import { withRe2Spelling } from './regex-dialect.ts'
import { containsInOrder, literalsOf } from './regex-literals.ts'
import { regexProgram, validateProgram } from './regex-programs.ts'

/**
 * By number from 0, which is the whole match, and by name. Groups that did not participate in the match are
 * absent.
 */
export type Captures = Readonly<Record<string, string>>

export interface RegexMatch {
  readonly text: string
  /** Undefined for an expression without groups. */
  readonly captures: Captures | undefined
}

/** Assertions that look at the preceding text. With one of them, the literal prefix cannot be skipped. */
const looksBehind = /\\[bBA]|(?<!\[)\^/

/** Opens a group, which keeps `|` from ending the anchor: Kong's `~/a|/b` matches /b anywhere. */
const anchor = '^(?:'

export class PathRegex {
  /** Marks the values of `paths` that are regular expressions. */
  static readonly mark = '~'

  /** All matches begin with this literal prefix. */
  readonly beginning: string
  /** The length of the literal prefix that is skipped before the compiled program runs. */
  readonly #skipped: number
  /**
   * The expression without its literal prefix, so that many routes share one program. Undefined if nothing is
   * left.
   */
  readonly #regex: string | undefined
  /** The other literal strings that every match contains. */
  readonly #literals: readonly string[]

  /** @param value  begins with `~` */
  constructor(value: string) {
    const regex = withRe2Spelling(value.slice(PathRegex.mark.length))
    const { beginning, length, others } = literalsOf(regex)
    const rest = regex.slice(length)
    const needsPrefix = looksBehind.test(rest)
    this.beginning = beginning
    this.#skipped = needsPrefix ? 0 : beginning.length
    this.#literals = others
    this.#regex = rest === '' ? undefined : `${anchor}${needsPrefix ? regex : rest})`
  }

  /** Why the expression can't run. */
  get fault(): string | undefined {
    if (this.#regex === undefined) return undefined
    // The group of the anchor would pair up the parentheses of `a)(b`.
    const unanchored = this.#regex.slice(anchor.length, -1)
    return (
      (unanchored.includes(')') ? validateProgram(unanchored) : undefined) ?? validateProgram(this.#regex)
    )
  }

  /**
   * True also if the expression can't run but the path contains its literals, so that it might have matched.
   * Its route then rejects the request.
   * @param path  starts with `beginning`
   */
  matches(path: string): boolean {
    if (this.#regex === undefined) return true
    const text = path.slice(this.#skipped)
    return containsInOrder(text, this.#literals) && (regexProgram(this.#regex, text)?.test(text) ?? true)
  }

  /**
   * Like `matches`, but ignores case.
   * @param path  any result of `foldCase`
   */
  matchesFolded(path: string): boolean {
    if (!path.startsWith(foldCase(this.beginning))) return false
    return this.#regex === undefined || matchesFolded(this.#regex, this.#literals, path.slice(this.#skipped))
  }

  /**
   * Takes several times as long as `matches`.
   * @param path  a path that matches
   */
  match(path: string): RegexMatch {
    const text = path.slice(this.#skipped)
    const matcher = this.#regex === undefined ? undefined : regexProgram(this.#regex, text)?.matcher(text)
    if (!matcher?.lookingAt()) return { text: this.beginning, captures: undefined }
    const matched = path.slice(0, this.#skipped + matcher.end())
    return { text: matched, captures: capturesOf(matcher, matched) }
  }
}

/** @param literals  the strings that every match contains */
export function matchesFolded(regex: string, literals: readonly string[], folded: string): boolean {
  if (!containsInOrder(folded, foldedLiteralsOf(literals))) return false
  return regexProgram(`(?i)${withoutExcludedLetters(regex)}`, folded)?.test(folded) ?? true
}

const foldedLiteralsOf = memoize((literals: readonly string[]) => literals.map(foldCase))

/** With `(?i)`, `[^A-Z]` would exclude all letters, although it matches each of them in one case. */
function withoutExcludedLetters(regex: string): string {
  return regex.replace(/\\.|\[(?:\[:\w+:\]|\\.|[^\]])+\]/g, (token) =>
    token.startsWith('[^') && /[a-z]-[a-z]|:(?:upper|lower):/i.test(token) ? `(?:${token}|[a-z])` : token,
  )
}

/**
 * Returns undefined for an expression without groups.
 * @param matcher  has found `matched`
 */
export function capturesOf(matcher: Matcher, matched: string): Captures | undefined {
  if (matcher.groupCount() === 0) return undefined
  const captures: Record<string, string> = Object.create(null)
  captures[0] = matched
  for (let i = 1; i <= matcher.groupCount(); i++) setCapture(captures, String(i), matcher.group(i))
  for (const [name, value] of Object.entries(matcher.getNamedGroups())) setCapture(captures, name, value)
  return captures
}

function setCapture(captures: Record<string, string>, name: string, value: string | null): void {
  if (value !== null) captures[name] = value
}
