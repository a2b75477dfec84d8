// Keeps nodes before 0.3.0 away from the configurations of plugins that they lack.
import type { Kysely } from 'kysely'
import { dropRequirement, type NewerRows, requireVersion } from './newer-rows.ts'

const names = [
  'pre-function',
  'post-function',
  'grpc-gateway',
  'forward-auth',
  'mtls-auth',
  'openid-connect',
  'oidc',
  'opentelemetry',
  'zipkin',
  'acme',
]

const plugins: readonly NewerRows[] = names.map((name) => ({
  version: '0.3.0',
  table: 'gateway_plugins',
  view: `${name.replaceAll('-', '_')}_plugins`,
  subject: `the plugin ${name}`,
  condition: (row) => `${row}.name = '${name}'`,
}))

export async function up(db: Kysely<unknown>): Promise<void> {
  for (const rows of plugins) await requireVersion(db, rows)
}

export async function down(db: Kysely<unknown>): Promise<void> {
  for (const rows of plugins) await dropRequirement(db, rows)
}
