// A value from the datastore for a scrape or a status, which a slow or absent datastore must not hold up.
import { type Clock, waitAtMost } from './clock.ts'

export interface LastKnownOptions<T> {
  readonly read: () => Promise<T | undefined>
  readonly isAway: () => boolean
  /** The longest wait for an answer. A later answer serves the next reader. */
  readonly waitMs: number
  readonly clock: Clock
}

export class LastKnown<T> {
  readonly #options: LastKnownOptions<T>
  #value: T | undefined
  #reading: Promise<void> | undefined

  constructor(options: LastKnownOptions<T>) {
    this.#options = options
  }

  /** Returns the last known value, if any, when the datastore does not answer in time. Never rejects. */
  async read(): Promise<T | undefined> {
    const { isAway, waitMs, clock } = this.#options
    if (isAway()) return this.#value
    this.#reading ??= this.#refresh()
    await waitAtMost(clock, waitMs, this.#reading)
    return this.#value
  }

  /** Waits for the datastore, and rejects if the read fails. */
  async readFresh(): Promise<T | undefined> {
    this.#value = await this.#options.read()
    return this.#value
  }

  async #refresh(): Promise<void> {
    // HeadPoller reports the faults of the datastore.
    await this.readFresh().catch(() => {})
    this.#reading = undefined
  }
}
