// Global plugins have no api_id. plugins_once already limits each plugin to one configuration per API,
// consumer, both or neither, since it treats nulls as equal.
import { type Kysely, sql } from 'kysely'

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`alter table plugins alter column api_id drop not null`.execute(db)
}
