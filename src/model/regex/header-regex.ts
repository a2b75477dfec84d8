// A regular expression for the value of a header. It matches anywhere in the value, and ignores case.
import { withRe2Spelling } from './regex-dialect.ts'
import { containsInOrder, literalsOf } from './regex-literals.ts'
import { regexProgram, validateProgram } from './regex-programs.ts'

export class HeaderRegex {
  /** Marks the values of `headers` that are regular expressions. */
  static readonly mark = '~*'

  readonly #regex: string
  /** The literal strings that every match contains, in lower case. */
  readonly #literals: readonly string[]

  /** @param value  begins with `~*` */
  constructor(value: string) {
    const regex = withRe2Spelling(value.slice(HeaderRegex.mark.length))
    const { beginning, others } = literalsOf(regex)
    // Only ASCII literals are used, since other letters can have more than two cases.
    this.#literals = [beginning, ...others]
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
   * True also if the expression can't run but the value contains its literals, so that it might have matched.
   * Its route then rejects the request.
   * @param bytes  as sent, each byte one character
   */
  matches(bytes: string): boolean {
    const value = /[\x80-\xff]/.test(bytes) ? Buffer.from(bytes, 'latin1').toString() : bytes
    return (
      containsInOrder(value.toLowerCase(), this.#literals) &&
      (regexProgram(this.#regex, value)?.test(value) ?? true)
    )
  }
}
