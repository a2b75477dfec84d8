import type { Migration } from 'kysely/migration'
import { sqlMigration } from '../../plugins/kit/sql-migration.ts'

/**
 * Returns the first migration of a logged entity that belongs to consumers.
 * @param columns  definitions of its own columns and constraints, in SQL
 * @param index    finds the rows of a consumer; empty if a constraint does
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
