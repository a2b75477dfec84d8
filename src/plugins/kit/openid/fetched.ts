// A document of the issuer that is renewed in the background, and kept while the issuer is away.
import type { Clock } from '../../../base/clock.ts'

/** A key that the issuer has withdrawn is trusted for this long. */
const freshMs = 300_000
/** After a failure, requests get its error for this long and cause no further fetch. */
const failedPauseMs = 2000
/** Clients choose the key ids of their tokens, so fetches that do not bring the wanted key must be rare. */
const fruitlessPauseMs = 10_000

export class Fetched<Value extends object> {
  readonly #clock: Clock
  #value: Value | undefined
  #error: unknown
  #fetchedAt = 0
  #pausedUntil = Number.NEGATIVE_INFINITY
  #flight: Promise<void> | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Returns the document. If it is missing or does not fit, it is fetched first, unless there is a pause.
   * @throws the error of the last fetch, if that failed and the known document does not fit
   */
  get(fetch: () => Promise<Value>, fits: (value: Value) => boolean = () => true): Value | Promise<Value> {
    const value = this.#value
    if (!value || !fits(value)) return this.#renewed(fetch, fits)
    if (this.#clock.monotonic() - this.#fetchedAt > freshMs) void this.#start(fetch, () => true)
    return value
  }

  async #renewed(fetch: () => Promise<Value>, fits: (value: Value) => boolean): Promise<Value> {
    // A fetch that is under way may have begun before the issuer published the wanted key.
    if (this.#flight) {
      await this.#flight
      if (this.#value && fits(this.#value)) return this.#value
    }
    await this.#start(fetch, fits)
    if (this.#error !== undefined) throw this.#error
    return this.#value as Value
  }

  #start(fetch: () => Promise<Value>, fits: (value: Value) => boolean): Promise<void> | undefined {
    if (this.#clock.monotonic() < this.#pausedUntil) return undefined
    this.#flight ??= this.#run(fetch, fits).finally(() => {
      this.#flight = undefined
    })
    return this.#flight
  }

  async #run(fetch: () => Promise<Value>, fits: (value: Value) => boolean): Promise<void> {
    try {
      this.#value = await fetch()
      this.#error = undefined
      this.#fetchedAt = this.#clock.monotonic()
      if (!fits(this.#value)) this.#pausedUntil = this.#fetchedAt + fruitlessPauseMs
    } catch (error) {
      this.#error = error
      this.#pausedUntil = this.#clock.monotonic() + failedPauseMs
    }
  }
}
