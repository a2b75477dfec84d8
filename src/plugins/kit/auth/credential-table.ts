// Creates the table of an entity that has `credentialFields`, with the constraints and triggers that Troop
// relies on.
import type { Migration } from 'kysely/migration'
import { sqlMigration } from '../sql-migration.ts'

export interface CredentialColumns {
  /**
   * Types in SQL by column, besides those of `credentialFields`, e.g. `{ code: 'text not null' }`. Lists and
   * tables are `jsonb`.
   */
  readonly columns: Readonly<Record<string, string>>
  /** The columns whose fields are `unique`. */
  readonly unique?: readonly string[]
  /** Columns that are unique together, like the entity's `once`. */
  readonly once?: readonly string[]
}

/**
 * Returns a migration for the plugin's `migrations`. It does not read the entity, since a migration runs once
 * and must stay as it is when the entity gains a field.
 *
 * @param name  of the entity
 */
export function createCredentialTable(
  name: string,
  { columns, unique = [], once }: CredentialColumns,
): Migration {
  const definitions = [
    'id uuid primary key default gen_random_uuid()',
    'created_at bigint not null default extract(epoch from clock_timestamp())::bigint',
    'tags jsonb',
    `consumer uuid not null constraint ${name}_consumer_fkey references gateway_consumers on delete cascade`,
    ...Object.entries(columns).map(([column, type]) => `"${column}" ${type}`),
    // They are deferrable, so that one file can exchange the values of two rows.
    ...unique.map((column) => `constraint ${name}_${column}_key unique ("${column}") deferrable`),
    ...(once
      ? [`constraint ${name}_once unique nulls not distinct ("${once.join('", "')}") deferrable`]
      : []),
  ]
  return sqlMigration(
    `create table "${name}" (${definitions.join(', ')})`,
    `create index ${name}_consumer on "${name}" (consumer)`,
    `select log_bulk_changes('"${name}"'::regclass)`,
  )
}
