// Stores entities in Postgres. Rows are read and written as `to_jsonb` images, like in events, so no column
// needs its own conversion.

import { type Kysely, type RawBuilder, sql } from 'kysely'
import type { Actor } from '../../base/actor.ts'
import { systemClock } from '../../base/clock.ts'
import type { Row } from '../../base/json.ts'
import { silentLogger } from '../../base/logs/logger.ts'
import type { Stamped } from '../../base/stamp.ts'
import type { Lookup, Table } from '../../model/tables/define.ts'
import type { Database } from '../postgres/database.ts'
import { DatastoreError, isUntranslatable } from '../postgres/errors.ts'
import type { Tables } from '../postgres/tables.ts'
import { toRefusal } from './constraints.ts'
import { PageBatcher } from './page-batcher.ts'
import { hasValues, PostgresReader } from './postgres-reader.ts'
import { PostgresTransaction } from './postgres-transaction.ts'
import { Replica, type ReplicaDeps } from './replica.ts'
import { readStamped, readWithRelated } from './stamped.ts'
import type {
  Filter,
  FoundRows,
  KeyPage,
  ReadSource,
  Relation,
  Store,
  StoreTransaction,
  TakeRows,
  WriteOptions,
  WriteResult,
} from './store.ts'
import { scanStamped } from './table-scan.ts'

/** For the read replica. */
type Watch = Pick<ReplicaDeps, 'clock' | 'logger'>

type Key = readonly (string | null)[]

export class PostgresStore extends PostgresReader implements Store {
  readonly #database: Database
  readonly #replica: Replica
  readonly #pages: PageBatcher

  constructor(database: Database, { clock = systemClock, logger = silentLogger }: Partial<Watch> = {}) {
    super(database.primary)
    this.#database = database
    this.#replica = new Replica({ database, clock, logger })
    this.#pages = new PageBatcher(database.primary)
  }

  async find(
    entity: Table,
    lookup: Lookup,
    keys: readonly Key[],
    source: ReadSource,
    relations: readonly Relation[] = [],
  ): Promise<FoundRows> {
    const read = async (db: Kysely<Tables>) =>
      (await tryWithRelated(db, entity, lookup, keys, relations)) ?? readUnderKeys(db, entity, lookup, keys)
    if (source === 'primary') return read(this.#database.primary)
    return source === 'replica' ? this.#replica.read(read) : this.#replica.readAlone(read)
  }

  scan(entities: readonly Table[], take: TakeRows): Promise<Stamped<number>> {
    return this.#database.readTransaction((read) => scanStamped(read, entities, take))
  }

  page(entity: Table, page: KeyPage): Promise<Stamped<readonly Row[]>> {
    return this.#pages.read({ ...page, table: entity.name })
  }

  async write(
    actor: Actor | null,
    work: (transaction: StoreTransaction) => Promise<unknown>,
    { beforeCommit, ...options }: WriteOptions = {},
  ): Promise<WriteResult> {
    const run = async (trx: Kysely<Tables>) => {
      // Triggers and foreign key checks keep query plans that were made for empty tables, and would scan a
      // table for each row. A scan that has no alternative then seems costly, and Postgres would compile it
      // each time.
      if (options.fillsTables) await sql`set local enable_seqscan = off; set local jit = off`.execute(trx)
      if (options.isBulk) await sql`set local troop.bulk = on`.execute(trx)
      const transaction = new PostgresTransaction(trx)
      await work(transaction)
      const rows = transaction.finish()
      beforeCommit?.(rows)
      return rows
    }
    try {
      const { value: rows, stamp, nodes } = await this.#database.transaction(run, { actor, ...options })
      return { rows, stamp, nodes }
    } catch (error) {
      throw toRefusal(error)
    }
  }
}

/**
 * Returns undefined without relations, or if Postgres refuses the statement. The fault may lie in a related
 * table, such as that of a custom plugin, and must not fail requests that do not use this table.
 */
async function tryWithRelated(
  db: Kysely<Tables>,
  { name }: Table,
  lookup: Lookup,
  keys: readonly Key[],
  relations: readonly Relation[],
): Promise<FoundRows | undefined> {
  if (relations.length === 0) return undefined
  try {
    return await readWithRelated(db, name, hasAnyKey(lookup, keys), relations)
  } catch (error) {
    if (error instanceof DatastoreError && error.sqlState !== undefined) return undefined
    throw error
  }
}

/** Clients choose the keys. No row has one with a character that the encoding of the database lacks. */
async function readUnderKeys(
  db: Kysely<Tables>,
  { name }: Table,
  lookup: Lookup,
  keys: readonly Key[],
): Promise<Stamped<readonly Row[]>> {
  try {
    return await readStamped(db, name, hasAnyKey(lookup, keys))
  } catch (error) {
    if (!isUntranslatable(error)) throw error
    const possible: Key[] = []
    for (const key of keys) if (await fitsEncoding(db, key)) possible.push(key)
    return readStamped(db, name, hasAnyKey(lookup, possible))
  }
}

async function fitsEncoding(db: Kysely<Tables>, key: Key): Promise<boolean> {
  try {
    await sql`select ${key.join()}::text`.execute(db)
    return true
  } catch (error) {
    if (isUntranslatable(error)) return false
    throw error
  }
}

/** Returns a condition for rows under one of the keys. */
function hasAnyKey(lookup: Lookup, keys: readonly Key[]): RawBuilder<unknown> {
  const everywhere = keys.length > 0 && lookup.everywhere ? [lookup.by.map(() => null)] : []
  const conditions = [...keys, ...everywhere].map((values) => sql`(${hasValues(filterOf(lookup, values))})`)
  return conditions.length > 0 ? sql.join(conditions, sql` or `) : sql`false`
}

function filterOf(lookup: Lookup, values: Key): Filter {
  return Object.fromEntries(lookup.by.map((column, i) => [column, values[i] ?? null]))
}
