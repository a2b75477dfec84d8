// Keeps nodes before 0.7.0 away from an ai-budget that has no `max_tokens`. 0032_ai_and_functions.ts
// recognizes the shipped plugin by its fields, and that one is no longer always stored.
import { type Kysely, sql } from 'kysely'

const withLimit = "array['max_tokens', 'limit_by'"
const withoutLimit = "array['limit_by'"

export function up(db: Kysely<unknown>): Promise<void> {
  return replaceFields(db, withLimit, withoutLimit)
}

export function down(db: Kysely<unknown>): Promise<void> {
  return replaceFields(db, withoutLimit, withLimit)
}

async function replaceFields(db: Kysely<unknown>, from: string, to: string): Promise<void> {
  const { rows } = await sql<{ definition: string }>`
    select pg_get_functiondef('is_ai_or_function(text, jsonb)'::regprocedure) as definition`.execute(db)
  for (const { definition } of rows) await sql.raw(definition.replace(from, to)).execute(db)
}
