// Time for which a node may serve without proof of freshness. After a node was removed by force, writers must
// wait for that long unless it answers, since it may be isolated and still serve.
import { type Kysely, sql } from 'kysely'

export async function up(db: Kysely<unknown>): Promise<void> {
  // If refuses_after_ms is null, the node serves without limit. forced_at is set by a forced leave, and
  // rejoined_at when a failed node returned.
  await sql`
    alter table nodes
      add column refuses_after_ms bigint check (refuses_after_ms > 0),
      add column forced_at timestamptz,
      add column rejoined_at timestamptz`.execute(db)
}
