// The table of src/datastore/postgres/notes.ts. Its rows have no events, since no node caches them.
import { type Kysely, sql } from 'kysely'
import { copyGrants } from './grants.ts'

export async function up(db: Kysely<unknown>): Promise<void> {
  // `pg_restore --clean` of an older dump leaves the table behind, with notes about the replaced rows.
  await sql`drop table if exists datastore_notes`.execute(db)
  await sql`
    create table datastore_notes (
      name text primary key,
      at timestamptz not null default clock_timestamp(),
      detail jsonb not null default '{}'
    )`.execute(db)
  await copyGrants(db, 'nodes', ['datastore_notes'])
}
