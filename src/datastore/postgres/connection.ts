import type { PostgresCursor, PostgresPoolClient, PostgresQueryResult } from 'kysely'
import { endsConnection, toDatastoreError } from './failure.ts'
import { repeatWhileLocked } from './lock-wait.ts'
import type { Placement } from './placement.ts'
import type { PostgresSession } from './session.ts'
import { beginOf, type Statement } from './statement.ts'

export interface ServerWarning {
  readonly message: string | undefined
  readonly detail: string | undefined
  /** The function in the source of Postgres that sent the warning. */
  readonly routine: string | undefined
}

/**
 * A connection while it is checked out of the pool. Converts all errors to {DatastoreAway} or
 * {DatastoreError}, and is closed on release if an error left its state uncertain.
 */
export class Connection implements PostgresPoolClient {
  readonly #client: PostgresSession
  readonly #onResponse: () => void
  readonly #giveBack: (isBroken: boolean) => void
  #failure: unknown
  /** The timeout for each statement; undefined to use the pool's timeout. */
  timeoutMs: number | undefined
  /** Time for which the first statement of a transaction is repeated while it meets locks. */
  lockWaitMs: number
  /**
   * Passes the first statement of each transaction through the gate (gate.ts), which supplies its guard: an
   * SQL check that fails if the datastore has changed since it was inspected. See gated-pool.ts.
   */
  passGate: ((first: Statement, send: (guard: string) => Promise<unknown>) => Promise<unknown>) | undefined
  onWarning: ((warning: ServerWarning) => void) | undefined
  #guard: string | undefined

  constructor(
    client: PostgresSession,
    lockWaitMs: number,
    onResponse: () => void,
    giveBack: (isBroken: boolean) => void,
  ) {
    this.#client = client
    this.lockWaitMs = lockWaitMs
    this.#onResponse = onResponse
    this.#giveBack = giveBack
    client.on('error', this.#fail).on('notice', this.#warn)
  }

  /** Undefined while the connection is usable. */
  get failure(): unknown {
    return this.#failure
  }

  /** The SQL check that ran at the beginning of the last transaction; undefined without a gate. */
  get guard(): string | undefined {
    return this.#guard
  }

  /** True if a pooler such as PgBouncer is in front of the server. */
  get isPooled(): boolean {
    return this.#client.settings.isPooled
  }

  get placement(): Placement {
    return this.#client.settings.placement
  }

  query<R>(sql: string, parameters?: readonly unknown[]): Promise<PostgresQueryResult<R>>
  query<R>(cursor: PostgresCursor<R>): PostgresCursor<R>
  query(sql: unknown, parameters: readonly unknown[] = []): unknown {
    if (typeof sql !== 'string') throw new TypeError('cursors are not used here')
    return this.send({ text: sql, values: parameters })
  }

  send(statement: Statement): Promise<unknown> {
    if (!this.#client.settings.beginsTransaction(statement.text)) return this.#query(statement)
    return this.passGate?.(statement, (guard) => this.#begin(statement, guard)) ?? this.#begin(statement)
  }

  readonly queryUngated = (text: string, values: readonly unknown[] = []): Promise<unknown> =>
    this.#client.settings.beginsTransaction(text)
      ? this.#begin({ text, values })
      : this.#query({ text, values })

  /** Does nothing after a failure, since closing the connection rolls back too. */
  async rollback(): Promise<void> {
    if (this.#failure === undefined)
      await this.#query({ text: 'rollback', values: [] }).catch(() => undefined)
  }

  /** Returns the connection to the pool, or closes it after a failure or with `discard`. */
  release(discard = false): void {
    this.#client.off('error', this.#fail).off('notice', this.#warn)
    this.#giveBack(discard || this.#failure !== undefined)
  }

  /**
   * Sends the first statement of a transaction. It leaves no failed transaction open, so it can be sent
   * again.
   */
  #begin(statement: Statement, guard?: string): Promise<unknown> {
    this.#guard = guard
    return repeatWhileLocked(this.lockWaitMs, async () => {
      try {
        return await this.#query(statement, guard)
      } catch (error) {
        if (beginOf(statement)) await this.rollback()
        throw error
      }
    })
  }

  async #query(statement: Statement, guard?: string): Promise<unknown> {
    try {
      const result = await this.#client.settings.query({ ...statement, query_timeout: this.timeoutMs }, guard)
      this.#onResponse()
      return result
    } catch (error) {
      if (endsConnection(error)) this.#fail(error)
      else this.#onResponse()
      throw toDatastoreError(error)
    }
  }

  readonly #warn = (warning: ServerWarning): void => this.onWarning?.(warning)

  readonly #fail = (error: unknown): void => {
    this.#failure ??= error
  }
}
