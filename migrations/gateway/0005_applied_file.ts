// What `troop start --apply` has applied last: one row, without events, since no node caches it.
import { type Kysely, sql } from 'kysely'

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`
    create table applied_file (
      id uuid primary key default gen_random_uuid(),
      created_at bigint not null default extract(epoch from clock_timestamp())::bigint,
      version bigint not null default 0,
      digest text,
      node text,
      created jsonb not null default '[]'
    )`.execute(db)
  await sql`insert into applied_file default values`.execute(db)
}
