// Lets each node announce the plugins that it can run. The log does not watch the column.
import { type Kysely, sql } from 'kysely'

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`alter table nodes add column announcement jsonb`.execute(db)
}
