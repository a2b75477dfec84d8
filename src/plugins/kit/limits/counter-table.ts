// The table of a plugin's cluster-wide counters (`Counters.cluster`). `tally_periods` of
// migrations/gateway/0030_dated_counts.ts counts in it.
import type { Migration } from 'kysely/migration'
import { defineEntity, type Table } from '../../../model/tables/define.ts'
import { sqlMigration } from '../sql-migration.ts'

export interface CounterTable {
  /** Belongs in the plugin's `entities`: `/status` counts its rows, and expired ones are deleted. */
  readonly entity: Table
  /** Belongs in the plugin's `migrations`. Changing it needs another migration, as it runs only once. */
  readonly migration: Migration
}

/** @param name  lower-case letters and `_`; unique among all tables */
export function counterTable(name: string): CounterTable {
  const entity = defineEntity({
    name,
    fields: {
      api_id: { type: 'id' },
      identifier: { type: 'string', help: 'whose requests are counted' },
      windows: { type: 'array', help: 'when the last window of each period began, short periods first' },
      used: { type: 'array', help: 'what was counted in each' },
      expires_at: { type: 'timestamp', help: 'when the window of the longest limit is over' },
    },
    lookups: [],
    logged: false,
    expires: 'expires_at',
  })
  const migration = sqlMigration(
    createTable(name),
    `create index ${name}_expires_at on "${name}" (expires_at)`,
  )
  return { entity, migration }
}

/** A custom plugin may have its table from another copy of this module, so the columns decide. */
export function isCounterTable({ fields, logged }: Table): boolean {
  return logged === false && ['api_id', 'identifier', 'windows', 'used'].every((column) => column in fields)
}

/**
 * One row holds the windows of all periods, so one lock covers check and count. The fill factor leaves room
 * for updates in place, which touch no index. There is no reference to `apis`: deleting an API must not fail
 * the batch that counts for it.
 */
function createTable(name: string): string {
  return `
    create table "${name}" (
      api_id uuid not null,
      identifier text not null,
      windows timestamptz[] not null,
      used bigint[] not null,
      expires_at timestamptz not null,
      primary key (api_id, identifier)
    ) with (fillfactor = 50)`
}
