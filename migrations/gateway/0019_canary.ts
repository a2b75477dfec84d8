// Keeps nodes before 0.4.0 away from the plugin canary, which they lack.
import type { Kysely } from 'kysely'
import { dropRequirement, requireVersion } from './newer-rows.ts'
import { shippedPluginRows } from './shipped-plugin-rows.ts'

export const rows = shippedPluginRows({
  version: '0.4.0',
  name: 'canary',
  view: 'canary_plugins',
  fields: ['upstream_host', 'upstream_fallback', 'steps', 'hash', 'canary_by_header_name'],
})

export async function up(db: Kysely<unknown>): Promise<void> {
  await requireVersion(db, rows)
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await dropRequirement(db, rows)
}
