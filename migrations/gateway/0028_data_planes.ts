// Marks the rows of data planes.
import { type Kysely, sql } from 'kysely'

export async function up(db: Kysely<unknown>): Promise<void> {
  // The name tells the role (src/cluster/membership/member.ts), so the two cannot disagree.
  await sql`
    alter table nodes add column role text
    generated always as (case when name ~ '(^|_)data-plane_[^_]*$' then 'data_plane' end) stored`.execute(db)
}
