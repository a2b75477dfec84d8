// Keeps nodes before 0.9.0 away from a proxy-cache with `invalidation: cluster`. They would ignore the field,
// and serve responses that a write through another node has outdated. The triggers ask a function:
// 0021_plugin_requirements.ts says why.
import { type Kysely, sql } from 'kysely'
import { copyGrants } from './grants.ts'
import { dropRequirement, type NewerRows, requireVersion } from './newer-rows.ts'

const rows: NewerRows = {
  version: '0.9.0',
  table: 'gateway_plugins',
  view: 'caches_with_cluster_invalidation',
  subject: 'invalidation: cluster of proxy-cache',
  condition: (row) => `invalidates_cluster(${row}.name, ${row}.config)`,
}

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`
    create or replace function invalidates_cluster(name text, config jsonb) returns boolean
    language plpgsql immutable
    as $is$ begin return name = 'proxy-cache' and config ->> 'invalidation' = 'cluster'; end $is$`.execute(db)
  await requireVersion(db, rows)
  await copyGrants(db, rows.table, [rows.view])
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await dropRequirement(db, rows)
  await sql`drop function invalidates_cluster(text, jsonb)`.execute(db)
}
