// Sends several statements of a transaction in one message. Postgres still runs them one after the other,
// each with a snapshot and a time limit of its own, and stops at the first error.
import { type Kysely, type RawBuilder, sql } from 'kysely'
import pg from 'pg'
import type { Row } from '../../base/json.ts'
import type { Tables } from '../postgres/tables.ts'

export class StatementBatch {
  readonly #db: Kysely<Tables>
  #statements: RawBuilder<unknown>[] = []
  /** Lists of rows as JSON. */
  #values: string[] = []
  #rowCount = 0

  /** @param db  a transaction */
  constructor(db: Kysely<Tables>) {
    this.#db = db
  }

  /** Rows that were passed to `rows` or `ids` since the last `send`. */
  get rowCount(): number {
    return this.#rowCount
  }

  /**
   * A message with several statements can have no parameters, so values must come from `rows`, `ids` or
   * `arrayOf`.
   */
  add(...statements: readonly RawBuilder<unknown>[]): void {
    this.#statements.push(...statements)
  }

  /**
   * Returns a `jsonb` expression for `rows`, valid until `send`. Rows hold secrets, and Postgres logs the
   * text of a statement that fails. So they are sent first as parameters, into settings that end with the
   * transaction.
   */
  rows(rows: readonly Row[]): RawBuilder<unknown> {
    this.#rowCount += rows.length
    const index = this.#values.push(JSON.stringify(rows)) - 1
    return sql`current_setting(${settingOf(index)})::jsonb`
  }

  /** Returns a `uuid[]` expression for the rows that a statement writes. */
  ids(ids: readonly string[]): RawBuilder<unknown> {
    this.#rowCount += ids.length
    return arrayOf('uuid', ids)
  }

  /** Takes one round trip, or two with `rows`. Returns the rows of the last statement. */
  async send<R>(): Promise<readonly R[]> {
    const [statements, values] = [this.#statements, this.#values]
    this.#statements = []
    this.#values = []
    this.#rowCount = 0
    const settings = values.map((value, i) => sql`set_config(${settingOf(i)}, ${value}, true) is null`)
    if (settings.length > 0) await sql`select ${sql.join(settings)}`.execute(this.#db)
    if (statements.length === 0) return []
    return (await sql<R>`${sql.join(statements, sql`; `)}`.execute(this.#db)).rows
  }
}

/** Returns an array as a literal, for values that are not secrets. */
export function arrayOf(type: 'text' | 'uuid', values: readonly string[]): RawBuilder<unknown> {
  const elements = values.map((text) => `"${text.replaceAll(/["\\]/g, '\\$&')}"`)
  return sql`${sql.raw(pg.escapeLiteral(`{${elements.join()}}`))}::${sql.raw(type)}[]`
}

function settingOf(index: number): RawBuilder<unknown> {
  return sql.lit(`troop.rows_${index}`)
}
