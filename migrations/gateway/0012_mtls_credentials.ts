// The table that maps the names of client certificates to consumers.
import { type Kysely, sql } from 'kysely'
import { createTables, dropTables, indexReference, reference, type Tables } from './0001_entities.ts'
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
  // Nodes of 0.2.0 serve correctly beside these rows, which have no effect without the plugin
  // (0009_newer_plugins.ts).
  await sql`insert into required_versions values (${table}, '0.2.0')`.execute(db)
  await followTable(db, table)
  for (const column of ['consumer', 'ca_certificate']) await indexReference(db, name, column)
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await sql`delete from required_versions where name = ${table}`.execute(db)
  await dropTables(db, tables)
}
