// A regular expression for the beginning of a path.
import type { Matcher } from 're2js'
import { withRe2Spelling } from './regex-dialect.ts'
import { hasTexts, literalsOf } from './regex-literals.ts'
import { regexProgram, validateProgram } from './regex-programs.ts'

/** By number from 0, which is the whole match, and by name. Groups that took no part are absent. */
export type Captures = Readonly<Record<string, string>>

export interface RegexMatch {
  readonly text: string
  /** Undefined for an expression without groups. */
  readonly captures: Captures | undefined
}

/** Assertions about the text before them, which the program does not get. */
const looksBehind = /\\[bBA]|(?<!\[)\^/

/** Opens a group, which keeps `|` from ending the anchor: Kong's `~/a|/b` matches /b anywhere. */
const anchor = '^(?:'

export class PathRegex {
  /** Marks the values of `paths` that are regular expressions. */
  static readonly mark = '~'

  /** All matches begin with this text. */
  readonly beginning: string
  /** Length of what the program does not get: it is in all matches. */
  readonly #skipped: number
  /** Without the beginning, so that many routes share one program. Undefined if nothing is left. */
  readonly #regex: string | undefined
  /** What else is in all matches. */
  readonly #texts: readonly string[]

  /** @param value  begins with the mark */
  constructor(value: string) {
    const regex = withRe2Spelling(value.slice(PathRegex.mark.length))
    const { beginning, length, others } = literalsOf(regex)
    const rest = regex.slice(length)
    const isWhole = looksBehind.test(rest)
    this.beginning = beginning
    this.#skipped = isWhole ? 0 : beginning.length
    this.#texts = others
    this.#regex = rest === '' ? undefined : `${anchor}${isWhole ? regex : rest})`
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
   * True also if the expression can't run and the path could be meant: its route then refuses the request.
   * @param path  starts with `beginning`
   */
  matches(path: string): boolean {
    if (this.#regex === undefined) return true
    const text = path.slice(this.#skipped)
    return hasTexts(text, this.#texts) && (regexProgram(this.#regex, text)?.test(text) ?? true)
  }

  /**
   * Takes several times as long as `matches`.
   * @param path  one that matches
   */
  match(path: string): RegexMatch {
    const text = path.slice(this.#skipped)
    const matcher = this.#regex === undefined ? undefined : regexProgram(this.#regex, text)?.matcher(text)
    if (!matcher?.lookingAt()) return { text: this.beginning, captures: undefined }
    const matched = path.slice(0, this.#skipped + matcher.end())
    return { text: matched, captures: capturesOf(matcher, matched) }
  }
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
