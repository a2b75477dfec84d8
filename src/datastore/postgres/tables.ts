// Tables for kysely's types. Entity tables are missing, since they are named at run time (entities/).
import { Kysely, PostgresDialect, type PostgresPool } from 'kysely'

export function createKysely(pool: PostgresPool): Kysely<Tables> {
  return new Kysely<Tables>({ dialect: new PostgresDialect({ pool }) })
}

export interface Tables {
  /** The log. Written by triggers only (migrations/core/0001_log.ts). */
  events: EventsTable
}

export interface EventsTable {
  position: number
  /** Position of the transaction's first event. */
  first: number
  digest: Buffer
  at: Date
  body: string
}
