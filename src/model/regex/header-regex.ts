// A regular expression for the value of a header. It matches anywhere in the value, and ignores case.
import { withRe2Spelling } from './regex-dialect.ts'
import { hasTexts, literalsOf } from './regex-literals.ts'
import { regexProgram, validateProgram } from './regex-programs.ts'

export class HeaderRegex {
  /** Marks the values of `headers` that are regular expressions. */
  static readonly mark = '~*'

  readonly #regex: string
  /** All matches have these, in lower case. */
  readonly #texts: readonly string[]

  /** @param value  begins with the mark */
  constructor(value: string) {
    const regex = withRe2Spelling(value.slice(HeaderRegex.mark.length))
    const { beginning, others } = literalsOf(regex)
    // Other letters have more than two cases.
    this.#texts = [beginning, ...others]
      .filter((text) => /^[ -~]+$/.test(text))
      .map((text) => text.toLowerCase())
    // Kong lowercases value and expression instead, which turns `\D` into `\d`.
    this.#regex = `(?i)${regex}`
  }

  /** Why the expression can't run. */
  get fault(): string | undefined {
    return validateProgram(this.#regex)
  }

  /**
   * True also if the expression can't run and the value could be meant: its route then refuses the request.
   * @param bytes  as sent, each byte one character
   */
  matches(bytes: string): boolean {
    const value = /[\x80-\xff]/.test(bytes) ? Buffer.from(bytes, 'latin1').toString() : bytes
    return (
      hasTexts(value.toLowerCase(), this.#texts) && (regexProgram(this.#regex, value)?.test(value) ?? true)
    )
  }
}
