// Keeps nodes before 0.4.0 away from the plugin limit-conn, which they lack.
import type { Kysely } from 'kysely'
import { dropRequirement, requireVersion } from './newer-rows.ts'
import { shippedPluginRows } from './shipped-plugin-rows.ts'

export const rows = shippedPluginRows({
  version: '0.4.0',
  name: 'limit-conn',
  view: 'limit_conn_plugins',
  fields: ['conn', 'burst', 'queue_timeout', 'limit_by', 'policy', 'rejected_code'],
})

export async function up(db: Kysely<unknown>): Promise<void> {
  await requireVersion(db, rows)
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await dropRequirement(db, rows)
}
