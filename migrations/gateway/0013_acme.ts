// Tables of the plugin acme. Only challenges create events: no node caches accounts and orders, which hold
// private keys.
import { type Kysely, sql } from 'kysely'
import { createTables, indexReference, type Tables, unique } from './0001_entities.ts'
import { followTable } from './0003_bulk_changes.ts'

const issued = `
  id uuid primary key default gen_random_uuid(),
  created_at bigint not null default extract(epoch from clock_timestamp())::bigint`

const logged: Tables = [
  [
    'acme_challenges',
    `${issued},
      expires_at bigint,
      host text collate "C" not null,
      token text collate "C" not null,
      answer text not null,
      ${unique('acme_challenges', 'host')},
      ${unique('acme_challenges', 'token')}`,
  ],
]

const unlogged: Tables = [
  [
    'acme_accounts',
    `${issued},
      api_uri text collate "C" not null,
      key text not null,
      ${unique('acme_accounts', 'api_uri')}`,
  ],
  [
    'acme_orders',
    `${issued},
      host text collate "C" not null,
      holder text,
      due_at bigint not null default 0,
      basis text,
      is_requested boolean not null default false,
      url text,
      key text,
      issued_by text,
      failures bigint not null default 0,
      error text,
      ${unique('acme_orders', 'host')}`,
  ],
]

export async function up(db: Kysely<unknown>): Promise<void> {
  await createTables(db, logged)
  await followTable(db, 'gateway_acme_challenges')
  await indexReference(db, 'acme_challenges', 'expires_at')
  for (const [name, columns] of unlogged)
    await sql`create table ${sql.table(`gateway_${name}`)} (${sql.raw(columns)})`.execute(db)
}
