// Adds the ids of the credentials that files have declared; see src/datastore/rows/declared-rows.ts.
import { type Kysely, sql } from 'kysely'
import { copyGrants } from './grants.ts'

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`create table if not exists declared_rows (id uuid primary key)`.execute(db)
  await copyGrants(db, 'gateway_keyauth_credentials', ['declared_rows'])
}
