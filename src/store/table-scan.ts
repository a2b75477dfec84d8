// Reads whole tables, as the same images that `to_jsonb` makes of their rows. Asking Postgres for these would take it five
// times as long, and this thread twice as long.
import { type Kysely, type RawBuilder, sql } from 'kysely'
import type { Json } from '../base/json.ts'
import type { Stamped } from '../base/stamp.ts'
import type { Tables } from '../database/tables.ts'
import { type Table, wholeFilter } from '../tables/define.ts'
import { hasValues } from './postgres-reader.ts'
import { readHead } from './stamped.ts'
import type { TakeRows } from './store.ts'

/** Rows per fetch. Processing them takes a few milliseconds. Higher speeds up loads and blocks the thread for longer. */
const scanRows = 200

/**
 * Reads the rows of some entities, in no order, since sorting a large table could exceed the statement timeout.
 *
 * @param trx   from `Database.readTransaction`, so that the head and all tables come from one snapshot
 * @param take  called with up to `scanRows` rows
 * @returns the number of rows
 * @throws {DatastoreAway} {DatastoreError}
 */
export async function scanStamped(
  trx: Kysely<Tables>,
  entities: readonly Table[],
  take: TakeRows,
): Promise<Stamped<number>> {
  const stamp = await readHead(trx)
  let count = 0
  for (const entity of entities) {
    const columns = await columnsOf(trx, entity)
    await sql`
      declare scanned no scroll cursor for select ${sql.join(columns.map(selectColumn))}
      from ${sql.table(entity.name)} entity where ${hasValues(wholeFilter(entity))}`.execute(trx)
    const texts = columns.filter(({ type }) => !valueTypes.has(type)).map((column) => new TextColumn(column))
    const fetch = sql<Record<string, Json>>`fetch ${sql.lit(scanRows)} from scanned`
    for (let isLast = false; !isLast; ) {
      const { rows } = await fetch.execute(trx)
      for (const row of rows) for (const column of texts) column.parse(row)
      if (rows.length > 0) take(entity, rows)
      count += rows.length
      isLast = rows.length < scanRows
    }
    await sql`close scanned`.execute(trx)
  }
  return { value: count, stamp }
}

interface Column {
  readonly name: string
  readonly type: string
}

/** Column types for which pg and `to_jsonb` give the same JSON value. */
const valueTypes: ReadonlySet<string> = new Set(['uuid', 'boolean', 'integer', 'bigint'])

/** Returns the columns as `to_jsonb` orders them, since images are compared as text. */
async function columnsOf(trx: Kysely<Tables>, { name }: Table): Promise<readonly Column[]> {
  const query = sql<Column>`
    select attname::text as name, format_type(atttypid, null) as type from pg_attribute
    where attrelid = to_regclass(${`"${name}"`}) and attnum > 0 and not attisdropped
    order by octet_length(attname::text), attname::text collate "C"`
  return (await query.execute(trx)).rows
}

function selectColumn({ name, type }: Column): RawBuilder<unknown> {
  const column = sql.ref(`entity.${name}`)
  // A query fails if pg finds an integer beyond the safe range. JSON rounds it.
  if (type === 'bigint') return sql`${column}::double precision as ${sql.ref(name)}`
  if (type === 'text' || valueTypes.has(type)) return column
  return sql`${type === 'jsonb' ? column : sql`to_jsonb(${column})`}::text as ${sql.ref(name)}`
}

/** Values of one column that rows share. If there are more, most rows have one of their own. */
const sharedMax = 1000

/** A column that is read as text. Rows share equal values, which saves parsing and half of the memory. */
class TextColumn {
  readonly #name: string
  readonly #isJson: boolean
  readonly #values = new Map<string, Json>()

  constructor({ name, type }: Column) {
    this.#name = name
    this.#isJson = type !== 'text'
  }

  /** Replaces the text in the row by its value. */
  parse(row: Record<string, Json>): void {
    const text = row[this.#name]
    if (typeof text !== 'string') return
    let value = this.#values.get(text)
    if (value === undefined) {
      value = this.#isJson ? (JSON.parse(text) as Json) : text
      if (this.#values.size < sharedMax) this.#values.set(text, value)
    }
    row[this.#name] = value
  }
}
