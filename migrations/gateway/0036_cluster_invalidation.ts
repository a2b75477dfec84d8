// Keeps nodes before 0.9.0 away from a proxy-cache with `invalidation: cluster`. They would ignore the field,
// and serve responses that a write through another node has outdated.
import type { Kysely } from 'kysely'
import { dropRequirement, type NewerRows, requireVersion } from './newer-rows.ts'

const caches: NewerRows = {
  version: '0.9.0',
  table: 'gateway_plugins',
  view: 'caches_with_cluster_invalidation',
  subject: 'invalidation: cluster of proxy-cache',
  condition: (row) => `${row}.name = 'proxy-cache' and ${row}.config::jsonb ->> 'invalidation' = 'cluster'`,
}

export function up(db: Kysely<unknown>): Promise<void> {
  return requireVersion(db, caches)
}

export function down(db: Kysely<unknown>): Promise<void> {
  return dropRequirement(db, caches)
}
