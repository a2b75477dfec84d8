import type { Migration } from 'kysely/migration'
import { sqlMigration } from '../../plugins/kit/sql-migration.ts'

/**
 * Returns the first migration of an entity that belongs to consumers, and whose changes go to the event log.
 * @param columns  definitions of its own columns and constraints, in SQL
 * @param index    SQL for the index on `consumer_id`; empty if a constraint already provides one
 */
export function consumerTable(
  name: string,
  columns: string,
  index = [`create index ${name}_consumer_id on ${name} (consumer_id)`],
): Migration {
  const table = `
    create table ${name} (
      id uuid primary key default gen_random_uuid(),
      created_at bigint not null default created_now(),
      consumer_id uuid not null constraint ${name}_consumer_id_fkey references consumers on delete cascade,
      ${columns}
    )`
  return sqlMigration(table, ...index, `select log_changes('${name}'::regclass)`)
}
