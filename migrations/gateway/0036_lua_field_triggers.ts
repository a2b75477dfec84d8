// Moves the long condition of 0011_lua_fields.ts from its triggers into a function, which leaves room for
// further triggers on gateway_plugins. 0021_plugin_requirements.ts says why their length matters.
import { type Kysely, sql } from 'kysely'
import { createTriggers, dropTriggers, type NewerRows } from './newer-rows.ts'

const rows: NewerRows = {
  version: '0.3.0',
  table: 'gateway_plugins',
  view: 'plugins_with_lua_fields',
  subject: 'a template or a custom field that needs Lua',
  condition: (row) => `case
    when ${row}.name = 'request-transformer' then has_lua_template(${row}.config::jsonb)
    when ${row}.name in ('file-log', 'http-log', 'loggly', 'syslog', 'tcp-log', 'udp-log')
      then has_lua_field(${row}.config::jsonb)
    else false end`,
}

export async function up(db: Kysely<unknown>): Promise<void> {
  // A body in standard SQL finds the other functions whatever the search path is, as in a restore.
  await sql`
    create or replace function needs_lua(name text, config jsonb) returns boolean
    language sql immutable
    return ${sql.raw(rows.condition('needs_lua'))}`.execute(db)
  await dropTriggers(db, rows)
  await createTriggers(db, { ...rows, condition: (row) => `needs_lua(${row}.name, ${row}.config)` })
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await dropTriggers(db, rows)
  await createTriggers(db, rows)
  await sql`drop function needs_lua(text, jsonb)`.execute(db)
}
