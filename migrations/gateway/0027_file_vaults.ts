// Keeps nodes before 0.5.0 away from vaults of the kind `fs`. They would look for the values among their
// environment variables.
import type { Kysely } from 'kysely'
import { copyGrants } from './grants.ts'
import { dropRequirement, type NewerRows, requireVersion } from './newer-rows.ts'

const fileVaults: NewerRows = {
  version: '0.5.0',
  table: 'gateway_vaults',
  view: 'file_vaults',
  subject: 'a vault of the kind fs',
  condition: (row) => `${row}.name = 'fs'`,
}

export async function up(db: Kysely<unknown>): Promise<void> {
  await requireVersion(db, fileVaults)
  await copyGrants(db, fileVaults.table, [fileVaults.view])
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await dropRequirement(db, fileVaults)
}
