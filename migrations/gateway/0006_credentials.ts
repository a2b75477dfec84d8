// Tables of credentials other than keys, and of the codes, tokens and sessions that plugins issue.
import { type Kysely, sql } from 'kysely'
import { createTables, indexReference, reference, type Tables, unique } from './0001_entities.ts'
import { followTable } from './0003_bulk_changes.ts'

const issued = `
  id uuid primary key default gen_random_uuid(),
  created_at bigint not null default extract(epoch from clock_timestamp())::bigint`
const identity = `${issued}, tags jsonb`

const ofConsumer = (table: string) => `
  consumer uuid not null,
  ${reference(table, 'consumer', 'consumers', 'on delete cascade')}`

const grant = (table: string) => `
  credential uuid not null,
  service uuid,
  authenticated_userid text,
  scope text,
  ${reference(table, 'credential', 'oauth2_credentials', 'on delete cascade')},
  ${reference(table, 'service', 'services', 'on delete cascade')}`

const tables: Tables = [
  [
    'basicauth_credentials',
    `${identity},
      username text collate "C" not null,
      password text not null,
      ${unique('basicauth_credentials', 'username')},
      ${ofConsumer('basicauth_credentials')}`,
  ],
  [
    'hmacauth_credentials',
    `${identity},
      username text collate "C" not null,
      secret text,
      ${unique('hmacauth_credentials', 'username')},
      ${ofConsumer('hmacauth_credentials')}`,
  ],
  [
    'jwt_secrets',
    `${identity},
      key text collate "C",
      secret text,
      rsa_public_key text,
      algorithm text,
      ${unique('jwt_secrets', 'key')},
      ${ofConsumer('jwt_secrets')}`,
  ],
  [
    'oauth2_credentials',
    `${identity},
      name text not null,
      client_id text collate "C",
      client_secret text,
      hash_secret boolean not null,
      client_type text not null,
      redirect_uris jsonb,
      ${unique('oauth2_credentials', 'client_id')},
      ${ofConsumer('oauth2_credentials')}`,
  ],
  [
    'oauth2_tokens',
    `${issued},
      expires_at bigint,
      token_type text not null default 'bearer',
      expires_in bigint not null,
      access_token text collate "C",
      refresh_token text collate "C",
      ${unique('oauth2_tokens', 'access_token')},
      ${unique('oauth2_tokens', 'refresh_token')},
      ${grant('oauth2_tokens')}`,
  ],
  [
    'sessions',
    `${issued},
      expires_at bigint,
      session_id text collate "C" not null,
      expires bigint,
      data text,
      ${unique('sessions', 'session_id')}`,
  ],
]

/** Without events, as no node caches them. The database's clock decides when they expire. */
const codes = `
  create table gateway_oauth2_authorization_codes (
    ${issued},
    expires_at timestamptz not null default clock_timestamp() + interval '300 seconds',
    plugin uuid,
    code text collate "C" not null,
    challenge text,
    challenge_method text,
    redirect_uri text,
    ${unique('oauth2_authorization_codes', 'code')},
    ${reference('oauth2_authorization_codes', 'plugin', 'plugins', 'on delete cascade')},
    ${grant('oauth2_authorization_codes')}
  )`

const references: readonly (readonly [table: string, column: string])[] = [
  ...tables
    .filter(([, columns]) => columns.includes('consumer uuid'))
    .map(([name]) => [name, 'consumer'] as const),
  ...['oauth2_tokens', 'oauth2_authorization_codes'].flatMap((name) =>
    ['credential', 'service'].map((column) => [name, column] as const),
  ),
  ['oauth2_authorization_codes', 'plugin'],
]

const expiring = ['oauth2_tokens', 'sessions', 'oauth2_authorization_codes']

export async function up(db: Kysely<unknown>): Promise<void> {
  await createTables(db, tables)
  for (const [name] of tables) await followTable(db, `gateway_${name}`)
  await sql.raw(codes).execute(db)
  for (const [table, column] of references) await indexReference(db, table, column)
  for (const table of expiring) await indexReference(db, table, 'expires_at')
}
