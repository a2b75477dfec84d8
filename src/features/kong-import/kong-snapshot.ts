// Reads Kong's tables as they were at one moment. All statements must run on Postgres 9.5, the oldest that
// Kong 3 supports.
import { type RawBuilder, sql } from 'kysely'
import type { Row } from '../../base/json.ts'
import { silentLogger } from '../../base/logs/logger.ts'
import { Database, type DatabaseOptions, type ReadBatch } from '../../datastore/postgres/database.ts'
import { type Schemas, schemasQuery } from '../../datastore/postgres/placement.ts'
import type { References } from '../../model/references.ts'
import { KongNotFound, KongUnreadable } from './errors.ts'

export interface KongSource {
  readonly options: DatabaseOptions
  /** Default: the schema that Kong would use with these options, or else the only one with Kong's tables. */
  readonly schema?: string | undefined
}

export interface KongTable {
  readonly name: string
  readonly columns: readonly string[]
  /** The tables that its foreign keys refer to. */
  readonly parents: readonly string[]
}

/** A batch of certificates, the largest rows, takes a few megabytes. */
const batchRows = 1000

/** One fetch may have to pass over millions of expired tokens. */
export const readLimitMs = 120_000

/** This migration rewrites the paths of routes, so earlier rows have another meaning. */
const migrationToKong3 = '016_280_to_300'

/** @throws {KongNotFound} {KongUnreadable} or the error of `use` */
export async function withKongSnapshot<T>(
  { options, schema }: KongSource,
  use: (snapshot: KongSnapshot) => Promise<T>,
): Promise<T> {
  const database = new Database(
    { ...options, readUrl: undefined, poolSize: 1, queryTimeoutMs: readLimitMs, mayIdleInTransaction: true },
    { logger: silentLogger },
  )
  try {
    const { avoided } = await database.placement().catch(failToRead)
    return await database.readTransaction(async (read) => {
      // A policy that hides rows must fail the import, since it could hide the plugin of a route.
      await query(read, sql`set local row_security = off`)
      const snapshot = new KongSnapshot(read, await findSchema(read, schema ?? avoided))
      await snapshot.requireKong3()
      return use(snapshot)
    })
  } finally {
    await database.stop()
  }
}

export class KongSnapshot implements References {
  readonly schema: string
  readonly #read: ReadBatch

  constructor(read: ReadBatch, schema: string) {
    this.#read = read
    this.schema = schema
  }

  async requireKong3(): Promise<void> {
    const hasRecords = (await this.tables()).some(({ name }) => name === 'schema_meta')
    // Kong 3 also serves before `kong migrations finish` (kong/init.lua), and the paths are rewritten by
    // then.
    const record = sql`select from ${this.#table('schema_meta')} where ${sql.lit(migrationToKong3)} = any(executed || pending)`
    if (hasRecords && (await query(this.#read, record)).length > 0) return
    throw new KongNotFound(
      `the tables in the schema ${this.schema} are from a Kong version before 3.0, which cannot be ` +
        'imported',
      'finish the Kong 3 migrations, or run "kong config db_export kong.yml" with Kong itself and then ' +
        '"troop config apply kong.yml"',
    )
  }

  /** Queries the system catalog, since `information_schema` hides the tables that the user may not read. */
  tables(schema = this.schema): Promise<KongTable[]> {
    const tables = sql<KongTable>`
      select relname as name,
        array(select attname::text from pg_attribute where attrelid = c.oid and attnum > 0 and not attisdropped) as columns,
        array(select p.relname::text from pg_constraint join pg_class p on p.oid = confrelid where conrelid = c.oid) as parents
      from pg_class c join pg_namespace n on n.oid = relnamespace
      where nspname = ${sql.lit(schema)} and relkind in ('r', 'p') order by relname`
    return query(this.#read, tables)
  }

  /** Runs a statement without parameters. */
  query<T>(statement: RawBuilder<T>): Promise<T[]> {
    return query(this.#read, statement)
  }

  /** Counts the rows that have not expired. */
  async count(table: KongTable): Promise<number> {
    const [row] = await query(
      this.#read,
      sql<{ count: number }>`select count(*) from ${this.#unexpiredRows(table)}`,
    )
    return row?.count ?? 0
  }

  /** Yields the rows that have not expired. Read one table to its end before the next. */
  async *batches(table: KongTable): AsyncIterable<readonly Row[]> {
    const rows = sql`select row_to_json(kong_row) as image from ${this.#unexpiredRows(table)}`
    await query(this.#read, sql`declare kong_rows no scroll cursor for ${rows}`)
    for (;;) {
      const batch = await query(this.#read, sql<{ image: Row }>`fetch ${sql.lit(batchRows)} from kong_rows`)
      if (batch.length > 0) yield batch.map(({ image }) => image)
      if (batch.length < batchRows) break
    }
    await query(this.#read, sql`close kong_rows`)
  }

  async idOf(entity: string, field: string, value: string): Promise<string | undefined> {
    return (await this.#select<string>('id', entity, field, value))[0]
  }

  protocolsOfService(id: string): Promise<string[][]> {
    return this.#select('protocols', 'routes', 'service_id', id)
  }

  async protocolsOfRoute(id: string): Promise<string[] | undefined> {
    return (await this.#select<string[]>('protocols', 'routes', 'id', id))[0]
  }

  async #select<T>(column: string, table: string, by: string, value: string): Promise<T[]> {
    const values = sql<{ found: T }>`select ${sql.id(column)} as found from ${this.#table(table)}
      where ${sql.id(by)} = ${sql.lit(value)} and ${sql.id(column)} is not null`
    return (await query(this.#read, values)).map(({ found }) => found)
  }

  #unexpiredRows({ name, columns }: KongTable): RawBuilder<unknown> {
    const isLive = columns.includes('ttl') ? sql`ttl is null or ttl > now()` : sql`true`
    return sql`${this.#table(name)} kong_row where ${isLive}`
  }

  #table(name: string): RawBuilder<unknown> {
    return sql.id(this.schema, name)
  }
}

async function findSchema(read: ReadBatch, wanted: string | undefined): Promise<string> {
  const [{ ofKong }] = (await query(read, sql.raw(schemasQuery))) as [Schemas]
  const all = [...new Set(ofKong)]
  if (all.length === 0)
    throw new KongNotFound('the database has no Kong tables', "specify Kong's database with --from <url>")
  const [only, ...others] = all.filter((name) => wanted === undefined || name === wanted)
  if (only !== undefined && others.length === 0) return only
  throw new KongNotFound(`Kong's tables are in these schemas: ${all.join(', ')}`, 'choose one with --schema')
}

async function query<T>(read: ReadBatch, statement: RawBuilder<T>): Promise<T[]> {
  return (await read([statement]).catch(failToRead))[0] as T[]
}

function failToRead(cause: unknown): never {
  throw new KongUnreadable(cause)
}
