// Global plugins have no api_id. plugins_once already limits each plugin to one configuration per API,
// consumer, both or neither, since it treats nulls as equal.
import { type Kysely, sql } from 'kysely'

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`alter table plugins alter column api_id drop not null`.execute(db)
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await sql`delete from plugins where api_id is null`.execute(db)
  // Fires the log's triggers for the deletion now. The table cannot be altered while they are pending.
  await sql`set constraints all immediate`.execute(db)
  await sql`alter table plugins alter column api_id set not null`.execute(db)
}
