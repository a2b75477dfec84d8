// Adds `failover` to targets.
import { type Kysely, sql } from 'kysely'

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`alter table gateway_targets add failover boolean`.execute(db)
}
