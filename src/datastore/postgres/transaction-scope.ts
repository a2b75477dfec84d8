import type { PostgresPool, PostgresPoolClient } from 'kysely'
import { DatastoreError } from './errors.ts'

interface Queryable {
  query(text: string, parameters?: readonly unknown[]): Promise<unknown>
}

/**
 * A pool of one connection, for kysely. Statements wait for each other, since pg allows one at a time. After
 * the transaction, they are rejected, since they would run outside of it.
 */
export class TransactionScope implements PostgresPool {
  readonly options = {}
  readonly #connection: Queryable
  /** Settles when the previous statement has ended. */
  #previous: Promise<void> = Promise.resolve()
  #isOver = false

  constructor(connection: Queryable) {
    this.#connection = connection
  }

  /** Waits for all statements of `work`, even after an error. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work()
    } finally {
      this.#isOver = true
      await this.#previous
    }
  }

  async connect(): Promise<PostgresPoolClient> {
    const before = this.#previous
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#previous = promise
    await before
    if (this.#isOver) {
      resolve()
      throw new DatastoreError('a statement was sent after the end of its transaction')
    }
    return {
      query: this.#query as PostgresPoolClient['query'],
      release: () => resolve(),
    }
  }

  /**
   * kysely expects one result per query. If the SQL has several statements, it gets the result of the last.
   */
  readonly #query = async (text: string, parameters?: readonly unknown[]): Promise<unknown> =>
    [await this.#connection.query(text, parameters)].flat().at(-1)

  async end(): Promise<void> {}
}
