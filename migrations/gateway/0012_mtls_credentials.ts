// The table that maps the names of client certificates to consumers.
import type { Kysely } from 'kysely'
import { createTables, indexReference, reference, type Tables } from './0001_entities.ts'
import { followTable } from './0003_bulk_changes.ts'

const name = 'mtls_auth_credentials'
const table = `gateway_${name}`

const tables: Tables = [
  [
    name,
    `id uuid primary key default gen_random_uuid(),
      created_at bigint not null default extract(epoch from clock_timestamp())::bigint,
      tags jsonb,
      consumer uuid not null,
      subject_name text collate "C" not null,
      ca_certificate uuid,
      constraint ${table}_once unique nulls not distinct (subject_name, ca_certificate) deferrable,
      ${reference(name, 'consumer', 'consumers', 'on delete cascade')},
      ${reference(name, 'ca_certificate', 'ca_certificates', 'on delete cascade')}`,
  ],
]

export async function up(db: Kysely<unknown>): Promise<void> {
  await createTables(db, tables)
  await followTable(db, table)
  for (const column of ['consumer', 'ca_certificate']) await indexReference(db, name, column)
}
