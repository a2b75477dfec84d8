// Writes the rate limit counts of all workers to the datastore, in batches. The queue runs one statement at a
// time and collects further batches for the next one.
import type { Clock } from '../../base/clock.ts'
import { DatastoreAway, DatastoreError, NoFreeConnection } from '../../datastore/postgres/errors.ts'
import type { CountRequest, CountResult } from '../../plugins/kit/limits/batch.ts'

/**
 * Maximum wait for a statement. A longer one tolerates a slow datastore, and delays more calls before an
 * outage is noticed.
 */
const statementMs = 2000

/** Counters per statement. It holds their locks until the end, about 100 µs each. */
const requestsMax = 500

/**
 * Returns the results in the order of the requests.
 * @throws {OutcomeUnknown} if they may have been counted, or another error of the datastore
 */
export type CountAll = (requests: readonly CountRequest[]) => Promise<readonly CountResult[]>

export interface CounterQueueOptions {
  readonly countAll: CountAll
  /** True while Postgres counts as unreachable. Then no query is sent. */
  readonly isUnreachable: () => boolean
  readonly clock: Clock
}

export class CounterQueue {
  readonly #options: CounterQueueOptions
  #queue: Batch[] = []
  #busy = false
  /** True after the running statement has exceeded its time. New calls fail at once. */
  #isLate = false

  constructor(options: CounterQueueOptions) {
    this.#options = options
  }

  /**
   * Returns and throws as `CountAll` does.
   * @param onLate  called if the statement exceeds its time. Its outcome still follows.
   */
  async count(
    requests: readonly CountRequest[],
    onLate?: (error: Error) => void,
  ): Promise<readonly CountResult[]> {
    if (this.#options.isUnreachable()) throw new DatastoreAway(undefined, 'the database is not responding')
    if (this.#isLate) throw timeoutError()
    const { promise, resolve, reject } = Promise.withResolvers<readonly CountResult[]>()
    this.#queue.push({ requests, resolve, reject, onLate })
    if (!this.#busy) void this.#work()
    return promise
  }

  async #work(): Promise<void> {
    this.#busy = true
    while (this.#queue.length > 0) await this.#countAll(this.#next())
    this.#busy = false
  }

  /** Takes at least one batch, and as many as fit into a statement. */
  #next(): Batch[] {
    if (this.#queue[0]?.isAlone) return this.#queue.splice(0, 1)
    let requests = 0
    const beyond = this.#queue.findIndex((batch) => {
      requests += batch.requests.length
      return requests > requestsMax
    })
    return this.#queue.splice(0, beyond < 0 ? this.#queue.length : Math.max(1, beyond))
  }

  /** Resolves when the statement has ended, perhaps after its callers gave up. */
  async #countAll(batches: readonly Batch[]): Promise<void> {
    const timer = this.#options.clock.after(statementMs, () => {
      this.#isLate = true
      for (const { onLate } of batches) onLate?.(timeoutError())
      rejectAll(this.#queue.splice(0), timeoutError())
    })
    try {
      const results = await this.#options.countAll(batches.flatMap(({ requests }) => requests))
      let first = 0
      for (const { requests, resolve } of batches) {
        resolve(results.slice(first, first + requests.length))
        first += requests.length
      }
    } catch (cause) {
      // The invalid batch of one data plane must not fail those of the others.
      if (batches.length > 1 && isInvalidInput(cause))
        this.#queue.unshift(...batches.map((batch) => ({ ...batch, isAlone: true })))
      else rejectAll(batches, cause)
    } finally {
      timer.cancel()
      this.#isLate = false
    }
  }
}

interface Batch {
  readonly requests: readonly CountRequest[]
  readonly resolve: (results: readonly CountResult[]) => void
  readonly reject: (error: unknown) => void
  readonly onLate: ((error: Error) => void) | undefined
  /** True if the batch gets a statement of its own. */
  readonly isAlone?: boolean
}

/**
 * True if `error` shows that nothing was counted, for a temporary reason. A missing table or privilege
 * (SQLSTATE class 42) would fail every batch that the requests are retried in.
 */
export function isRepeatable(error: unknown): boolean {
  if (error instanceof DatastoreAway || error instanceof NoFreeConnection) return true
  return error instanceof DatastoreError && /^(?!42)./.test(error.sqlState ?? '') && !isInvalidInput(error)
}

/** SQLSTATE classes 22, 23 and 54 mean invalid data, a violated constraint and an exceeded limit. */
function isInvalidInput(error: unknown): boolean {
  return error instanceof DatastoreError && /^(22|23|54)/.test(error.sqlState ?? '')
}

function rejectAll(batches: readonly Batch[], error: unknown): void {
  for (const { reject } of batches) reject(error)
}

function timeoutError(): Error {
  return new NoFreeConnection(`the database did not count the requests within ${statementMs} ms`)
}
