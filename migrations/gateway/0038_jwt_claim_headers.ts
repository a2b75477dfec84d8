// Keeps nodes before 0.9.0 away from a jwt with `upstream_headers_names`. They would ignore the field, and
// forward the client's own header with that name. The triggers ask a function: 0021_plugin_requirements.ts
// says why.
import { type Kysely, sql } from 'kysely'
import { copyGrants } from './grants.ts'
import { dropRequirement, type NewerRows, requireVersion } from './newer-rows.ts'

const rows: NewerRows = {
  version: '0.9.0',
  table: 'gateway_plugins',
  view: 'jwts_with_claim_headers',
  subject: 'upstream_headers_names of jwt',
  condition: (row) => `forwards_claims(${row}.name, ${row}.config)`,
}

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`
    create or replace function forwards_claims(name text, config jsonb) returns boolean
    language plpgsql immutable
    as $is$ begin
      return name = 'jwt' and coalesce(config -> 'upstream_headers_names', 'null') not in ('null', '[]');
    end $is$`.execute(db)
  await requireVersion(db, rows)
  await copyGrants(db, rows.table, [rows.view])
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await dropRequirement(db, rows)
  await sql`drop function forwards_claims(text, jsonb)`.execute(db)
}
