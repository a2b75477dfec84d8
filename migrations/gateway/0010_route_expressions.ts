// Adds `expression` and `priority` to routes. Nodes before 0.3.0 would never match a route with an
// expression, and so leave its requests to routes without its plugins.
import { type Kysely, sql } from 'kysely'
import { dropRequirement, type NewerRows, requireVersion } from './newer-rows.ts'

const routes: NewerRows = {
  view: 'expression_routes',
  table: 'gateway_routes',
  version: '0.3.0',
  subject: 'a route with an expression',
  condition: (row) => `${row}.expression is not null`,
}

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`alter table gateway_routes add expression text, add priority bigint`.execute(db)
  await requireVersion(db, routes)
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await dropRequirement(db, routes)
  await sql`alter table gateway_routes drop expression, drop priority`.execute(db)
}
