// Keeps nodes before 0.9.0 away from request-validator and oas-validation, which they lack. The triggers ask
// a function: 0021_plugin_requirements.ts says why.
import { type Kysely, sql } from 'kysely'
import { copyGrants } from './grants.ts'
import { dropRequirement, type NewerRows, requireVersion } from './newer-rows.ts'

const rows: NewerRows = {
  version: '0.9.0',
  table: 'gateway_plugins',
  view: 'request_validators',
  subject: 'the plugins request-validator and oas-validation',
  condition: (row) => `is_request_validator(${row}.name, ${row}.config)`,
}

/** Every row of a shipped plugin has these fields. A custom plugin of the same name stays writable. */
export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`
    create or replace function is_request_validator(name text, config jsonb) returns boolean
    language plpgsql immutable
    as $is$ begin
      return case name
        when 'request-validator' then config ?& array['array_length_compat', 'content_type_parameter_validation']
        when 'oas-validation' then config ?& array['api_spec_encoded', 'structured_errors']
        else false end;
    end $is$`.execute(db)
  await requireVersion(db, rows)
  await copyGrants(db, rows.table, [rows.view])
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await dropRequirement(db, rows)
  await sql`drop function is_request_validator(text, jsonb)`.execute(db)
}
