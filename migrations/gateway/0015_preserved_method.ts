// Keeps nodes before 0.4.0 away from forward-auth with `preserve_method`. They would ask with GET, so a path
// that is open for reading would be open for all methods.
import type { Kysely } from 'kysely'
import { dropRequirement, type NewerRows, requireVersion } from './newer-rows.ts'

export const rows: NewerRows = {
  version: '0.4.0',
  table: 'gateway_plugins',
  view: 'plugins_with_preserved_method',
  subject: 'forward-auth with preserve_method',
  condition: (row) => `${row}.name = 'forward-auth' and ${row}.config::jsonb ->> 'preserve_method' = 'true'`,
}

export async function up(db: Kysely<unknown>): Promise<void> {
  await requireVersion(db, rows)
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await dropRequirement(db, rows)
}
