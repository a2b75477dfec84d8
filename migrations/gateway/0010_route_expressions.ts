// Adds `expression` and `priority` to routes.
import { type Kysely, sql } from 'kysely'

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`alter table gateway_routes add expression text, add priority bigint`.execute(db)
}
