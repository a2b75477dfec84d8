import type { Migration } from 'kysely/migration'
import { sqlMigration } from '../../plugins/kit/sql-migration.ts'
import { consumerTable } from './consumer-table.ts'

const credentials = consumerTable(
  'oauth2_credentials',
  `name text not null,
  client_id text not null constraint oauth2_credentials_client_id_key unique,
  client_secret text not null constraint oauth2_credentials_client_secret_key unique,
  redirect_uri text[] not null`,
)

/** Codes are not in the event log, as no node caches them. The database clock decides when they expire. */
const codes = `
  create table oauth2_authorization_codes (
    id uuid primary key default gen_random_uuid(),
    created_at bigint not null default created_now(),
    code text not null constraint oauth2_authorization_codes_code_key unique,
    credential_id uuid not null
      constraint oauth2_authorization_codes_credential_id_fkey references oauth2_credentials on delete cascade,
    api_id uuid constraint oauth2_authorization_codes_api_id_fkey references apis on delete cascade,
    redirect_uri text not null,
    authenticated_userid text,
    scope text,
    expires_at timestamptz not null default clock_timestamp() + interval '300 seconds'
  )`

const tokens = `
  create table oauth2_tokens (
    id uuid primary key default gen_random_uuid(),
    created_at bigint not null default created_now(),
    credential_id uuid not null
      constraint oauth2_tokens_credential_id_fkey references oauth2_credentials on delete cascade,
    token_type text not null default 'bearer',
    expires_in double precision not null,
    access_token text not null constraint oauth2_tokens_access_token_key unique,
    refresh_token text constraint oauth2_tokens_refresh_token_key unique,
    authenticated_userid text,
    scope text,
    api_id uuid constraint oauth2_tokens_api_id_fkey references apis on delete cascade,
    expires_at bigint
  )`

/** For cascading deletes, and for deleting expired rows. */
const indexes = ['oauth2_authorization_codes', 'oauth2_tokens'].flatMap((table) =>
  ['credential_id', 'api_id', 'expires_at'].map(
    (column) => `create index ${table}_${column} on ${table} (${column})`,
  ),
)

const grants = sqlMigration(codes, tokens, ...indexes, `select log_changes('oauth2_tokens'::regclass)`)

export const migrations: Readonly<Record<string, Migration>> = {
  '0001_credentials': {
    async up(db) {
      await credentials.up(db)
      await grants.up(db)
    },
  },
}
