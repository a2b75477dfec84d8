// Kong 3's entities: a column for each field, called like it. Lists, sets, maps and records are jsonb, and
// times are seconds since 1970. Clients are told the first violated constraint: a reference, then unique ones
// in their order here.
import { type Kysely, sql } from 'kysely'

const identity = `
  id uuid primary key default gen_random_uuid(),
  created_at bigint not null default extract(epoch from clock_timestamp())::bigint,
  tags jsonb`
export const changeable = `${identity},
  updated_at bigint not null default extract(epoch from clock_timestamp())::bigint`

/** In the order that references need. */
export type Tables = readonly (readonly [name: string, columns: string])[]

const tables: Tables = [
  [
    'certificates',
    `${changeable},
      cert text not null,
      key text not null,
      cert_alt text,
      key_alt text`,
  ],
  [
    'snis',
    `${changeable},
      name text collate "C" not null,
      certificate uuid not null,
      ${unique('snis', 'name')},
      ${reference('snis', 'certificate', 'certificates', 'on delete cascade')}`,
  ],
  [
    'services',
    `${changeable},
      name text collate "C",
      protocol text not null,
      host text not null,
      port int not null,
      path text,
      retries int,
      connect_timeout int,
      write_timeout int,
      read_timeout int,
      enabled boolean not null default true,
      client_certificate uuid,
      ca_certificates jsonb,
      tls_verify boolean,
      tls_verify_depth int,
      ${unique('services', 'name')},
      ${reference('services', 'client_certificate', 'certificates')}`,
  ],
  [
    'routes',
    `${changeable},
      name text collate "C",
      protocols jsonb not null,
      methods jsonb,
      hosts jsonb,
      paths jsonb,
      headers jsonb,
      snis jsonb,
      sources jsonb,
      destinations jsonb,
      https_redirect_status_code int not null default 426,
      regex_priority bigint,
      strip_path boolean not null default true,
      path_handling text,
      preserve_host boolean not null default false,
      request_buffering boolean not null default true,
      response_buffering boolean not null default true,
      service uuid,
      ${unique('routes', 'name')},
      ${reference('routes', 'service', 'services')}`,
  ],
  [
    'consumers',
    `${changeable},
      username text collate "C",
      custom_id text collate "C",
      ${unique('consumers', 'username')},
      ${unique('consumers', 'custom_id')}`,
  ],
  [
    'plugins',
    `${changeable},
      name text collate "C" not null,
      instance_name text collate "C",
      route uuid,
      service uuid,
      consumer uuid,
      config jsonb not null default '{}',
      protocols jsonb not null,
      enabled boolean not null default true,
      constraint gateway_plugins_once unique nulls not distinct (name, route, service, consumer)
        deferrable initially immediate,
      ${unique('plugins', 'instance_name')},
      ${reference('plugins', 'route', 'routes', 'on delete cascade')},
      ${reference('plugins', 'service', 'services', 'on delete cascade')},
      ${reference('plugins', 'consumer', 'consumers', 'on delete cascade')}`,
  ],
  [
    'keyauth_credentials',
    `${identity},
      expires_at bigint,
      key text collate "C",
      consumer uuid not null,
      ${unique('keyauth_credentials', 'key')},
      ${reference('keyauth_credentials', 'consumer', 'consumers', 'on delete cascade')}`,
  ],
  [
    'acls',
    `${identity},
      "group" text collate "C" not null,
      consumer uuid not null,
      constraint gateway_acls_once unique (consumer, "group") deferrable initially immediate,
      ${reference('acls', 'consumer', 'consumers', 'on delete cascade')}`,
  ],
]

/** References that no other index begins with. */
const references: readonly (readonly [table: string, column: string])[] = [
  ['snis', 'certificate'],
  ['services', 'client_certificate'],
  ['routes', 'service'],
  ['plugins', 'route'],
  ['plugins', 'service'],
  ['plugins', 'consumer'],
  ['keyauth_credentials', 'consumer'],
]

export async function up(db: Kysely<unknown>): Promise<void> {
  await createTables(db, tables)
  for (const [table, column] of references) await indexReference(db, table, column)
  await sql`
    create index gateway_keyauth_credentials_expires_at on gateway_keyauth_credentials (expires_at)
    where expires_at is not null`.execute(db)
}

export async function createTables(db: Kysely<unknown>, tables: Tables): Promise<void> {
  for (const [name, columns] of tables) {
    await sql`create table ${sql.table(`gateway_${name}`)} (${sql.raw(columns)})`.execute(db)
    await sql`select log_changes(${sql.lit(`gateway_${name}`)}::regclass)`.execute(db)
  }
}

export async function indexReference(db: Kysely<unknown>, table: string, column: string): Promise<void> {
  const index = sql.id(`gateway_${table}_${column}`)
  await sql`
    create index ${index} on ${sql.table(`gateway_${table}`)} (${sql.ref(column)})
    where ${sql.ref(column)} is not null`.execute(db)
}

/** Deferrable, so that one transaction can exchange the names of two rows. */
export function unique(table: string, column: string): string {
  return `constraint gateway_${table}_${column}_key unique (${column}) deferrable initially immediate`
}

/** Without `onDelete`, a row that is referred to cannot be deleted. */
export function reference(table: string, column: string, target: string, onDelete = ''): string {
  return `constraint gateway_${table}_${column}_fkey foreign key (${column}) references gateway_${target} ${onDelete}`
}
