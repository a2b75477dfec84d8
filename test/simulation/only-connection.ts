// The one connection of a process while the datastore rejects further ones. Statements and transactions take
// turns on it, and notifications arrive only between them.
import { type Clock, withTimeout } from '../../src/base/clock.ts'
import { DatastoreError } from '../../src/datastore/postgres/errors.ts'

/** As src/datastore/postgres/session-pool.ts waits by default if the server is full. */
const waitMs = 9000

export class OnlyConnection {
  readonly #clock: Clock
  /** Resolves when the last caller in the queue has finished. */
  #last: Promise<unknown> = Promise.resolve()
  /** Undefined while the connection is free. */
  #heldBack: (() => void)[] | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  async use<T>(work: () => Promise<T>): Promise<T> {
    const before = this.#last
    const finished = Promise.withResolvers<void>()
    this.#last = Promise.all([before, finished.promise])
    try {
      const timeout = () => new DatastoreError('timed out waiting for a free database connection')
      await withTimeout(this.#clock, waitMs, before, timeout)
      return await this.#hold(work)
    } finally {
      finished.resolve()
    }
  }

  whenFree(notify: () => void): void {
    if (this.#heldBack) this.#heldBack.push(notify)
    else notify()
  }

  async #hold<T>(work: () => Promise<T>): Promise<T> {
    const heldBack: (() => void)[] = []
    this.#heldBack = heldBack
    try {
      return await work()
    } finally {
      this.#heldBack = undefined
      for (const notify of heldBack) notify()
    }
  }
}
