/** A schema is malformed, or uses a feature that cannot be checked safely. */
export class UnsupportedSchema extends Error {
  readonly pointer: string
  readonly reason: string

  constructor(pointer: string, reason: string) {
    super(`${pointer}: ${reason}`)
    this.pointer = pointer
    this.reason = reason
  }
}

/** Checking a value takes too much work, so it is unknown whether the value is valid. */
export class StepsExceeded extends Error {
  /** How to change the schema so that it needs fewer steps. */
  readonly advice: string | undefined

  constructor(advice?: string) {
    super('validation takes too many steps')
    this.advice = advice
  }
}

/**
 * A key in another letter case would escape a property's rules. This ends the validation, because as a plain
 * violation it would count in favor of the value inside `not` or `if`.
 */
export class OtherSpelling extends Error {}
