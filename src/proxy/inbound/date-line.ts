// The `Date` header line, created once a second.
import type { Clock } from '../../base/clock.ts'
import { createHeaderField, type HeaderField } from '../http/header-field.ts'

export class DateLine {
  readonly #clock: Clock
  #second = Number.NaN
  #field: HeaderField | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The header line, including CRLF. */
  get text(): string {
    return this.field.line
  }

  get field(): HeaderField {
    const second = Math.floor(this.#clock.now() / 1000)
    if (this.#field && second === this.#second) return this.#field
    this.#second = second
    this.#field = createHeaderField('Date', new Date(second * 1000).toUTCString())
    return this.#field
  }
}
