// The list of all parts that migrations have created, by which nodes tell a whole datastore from a
// half-restored one. src/datastore/postgres/parts.ts fills it after each migration.
import { type Kysely, sql } from 'kysely'

export async function up(db: Kysely<unknown>): Promise<void> {
  // `pg_restore --clean` of a dump that is older than this migration leaves the table behind.
  await sql`
    create table if not exists datastore_parts (
      "table" text not null,
      kind text not null,
      name text not null,
      primary key ("table", kind, name)
    )`.execute(db)
}
