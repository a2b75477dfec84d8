// Caches a value from the datastore for a metrics scrape or a status report, which must not be delayed by a
// slow or unreachable datastore.
import { type Clock, waitAtMost } from './clock.ts'

export interface LastKnownOptions<T> {
  readonly read: () => Promise<T | undefined>
  readonly isUnreachable: () => boolean
  /** How long to wait for the datastore. A result that arrives later is used by the next read. */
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

  /** Returns the last known value, if any, when the datastore does not respond in time. Never rejects. */
  async read(): Promise<T | undefined> {
    const { isUnreachable, waitMs, clock } = this.#options
    if (isUnreachable()) return this.#value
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
    // Errors are ignored here, since `HeadPoller` reports datastore failures.
    await this.readFresh().catch(() => {})
    this.#reading = undefined
  }
}
