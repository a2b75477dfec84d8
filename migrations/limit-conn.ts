// Keeps nodes before 0.4.0 away from the plugin limit-conn, which they lack.
import type { Kysely } from 'kysely'
import { dropRequirement, type NewerRows, requireVersion } from './newer-rows.ts'

/** Every row of the shipped plugin has these fields. A custom plugin of the same name runs on older nodes too, and stays writable. */
const fields = `array['conn', 'burst', 'queue_timeout', 'limit_by', 'policy', 'rejected_code']`

const rows: NewerRows = {
  version: '0.4.0',
  table: 'gateway_plugins',
  view: 'limit_conn_plugins',
  subject: 'the plugin limit-conn',
  condition: (row) => `${row}.name = 'limit-conn' and ${row}.config::jsonb ?& ${fields}`,
}

export async function up(db: Kysely<unknown>): Promise<void> {
  await requireVersion(db, rows)
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await dropRequirement(db, rows)
}
