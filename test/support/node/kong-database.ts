// A database as Kong 3 leaves it. The columns and their types follow Kong's migrations.
import { type TestDatabase, type TestServer, testDatabase } from '../datastore/postgres.ts'

export type KongVersion = '3.4' | '3.9'

const issued = 'id uuid primary key, created_at timestamptz default now()'
const inWorkspace = `${issued}, ws_id uuid references workspaces`
const entity = `${inWorkspace}, updated_at timestamptz, tags text[]`
const credential = `${inWorkspace}, tags text[], consumer_id uuid references consumers`
const grant = `${inWorkspace}, credential_id uuid references oauth2_credentials, service_id uuid references services,
  authenticated_userid, scope, ttl timestamptz`

/** A column without a type has the type `text`. Only some of Kong's internal tables are included. */
const tablesOf34 = {
  schema_meta: 'key, subsystem, last_executed, executed text[], pending text[]',
  workspaces: `${issued}, updated_at timestamptz, name, comment, meta jsonb, config jsonb`,
  parameters: 'key, value, created_at timestamptz',
  tags: 'entity_id uuid, entity_name, tags text[]',
  sm_vaults: `${entity}, prefix, name, description, config jsonb`,
  ca_certificates: `${issued}, updated_at timestamptz, tags text[], cert, cert_digest`,
  certificates: `${entity}, cert, key, cert_alt, key_alt`,
  snis: `${entity}, name, certificate_id uuid references certificates`,
  key_sets: `${entity}, name`,
  keys: `${entity}, set_id uuid references key_sets, name, cache_key, kid, jwk, pem jsonb`,
  upstreams: `${entity}, name, algorithm, slots int, healthchecks jsonb, host_header, client_certificate_id uuid,
    use_srv_name bool default false, hash_on, hash_on_header, hash_on_cookie, hash_on_cookie_path, hash_on_query_arg,
    hash_on_uri_capture, hash_fallback, hash_fallback_header, hash_fallback_query_arg, hash_fallback_uri_capture`,
  targets: `${entity}, upstream_id uuid references upstreams, target, weight int, cache_key`,
  services: `${entity}, name, protocol, host, port bigint, path, retries bigint, connect_timeout bigint,
    write_timeout bigint, read_timeout bigint, client_certificate_id uuid, tls_verify bool, tls_verify_depth smallint,
    ca_certificates uuid[], enabled bool default true`,
  routes: `${entity}, name, service_id uuid references services, protocols text[], methods text[], hosts text[],
    paths text[], snis text[], sources jsonb[], destinations jsonb[], headers jsonb, regex_priority bigint,
    strip_path bool, preserve_host bool, https_redirect_status_code int, path_handling text default 'v0',
    request_buffering bool, response_buffering bool, expression, priority bigint`,
  consumers: `${entity}, username, custom_id`,
  plugins: `${entity}, name, instance_name, consumer_id uuid references consumers, service_id uuid references services,
    route_id uuid references routes, config jsonb, enabled bool, cache_key, protocols text[]`,
  filter_chains: `${entity}, name, enabled bool, route_id uuid, service_id uuid, cache_key, filters jsonb[]`,
  acls: `${credential}, "group", cache_key`,
  keyauth_credentials: `${credential}, key, ttl timestamptz`,
  basicauth_credentials: `${credential}, username, password`,
  hmacauth_credentials: `${credential}, username, secret`,
  jwt_secrets: `${credential}, key, secret, algorithm, rsa_public_key`,
  oauth2_credentials: `${credential}, name, client_id, client_secret, redirect_uris text[], client_type, hash_secret bool`,
  oauth2_authorization_codes: `${grant}, code, challenge, challenge_method, plugin_id uuid references plugins`,
  oauth2_tokens: `${grant}, access_token, refresh_token, token_type, expires_in int`,
  sessions: `${issued}, session_id, expires int, data, ttl timestamptz`,
  acme_storage: `${issued}, key, value, ttl timestamptz`,
}

const versions = {
  '3.4': { migration: '020_330_to_340', tables: tablesOf34 },
  '3.9': {
    migration: '024_380_to_390',
    tables: { ...tablesOf34, clustering_sync_delta: 'version int, type, pk json, ws_id uuid, entity json' },
  },
}

/** Returns a database with Kong's tables, without entities, and with no tables of Troop. */
export async function kongDatabase(version: KongVersion, server?: TestServer): Promise<TestDatabase> {
  const database = await (server?.database() ?? testDatabase())
  await database.query(kongSchema(version))
  return database
}

/** Returns the statements that replace the schema `public` by Kong's. */
export function kongSchema(version: KongVersion): string {
  const { migration, tables } = versions[version]
  const typed = (column: string) => (column.includes(' ') ? column : `${column} text`)
  const creations = Object.entries(tables).map(
    ([name, columns]) => `create table ${name} (${columns.split(/,\s+/).map(typed)})`,
  )
  return `drop schema public cascade; create schema public; ${creations.join('; ')};
    insert into schema_meta values ('schema_meta', 'core', '${migration}', '{016_280_to_300,${migration}}');
    insert into workspaces (id, name) values (gen_random_uuid(), 'default')`
}

/** Changes if a table of the schema `public` is added, altered or written to. */
export function fingerprintOfKong(database: TestDatabase): Promise<unknown> {
  return database.query(`select relname, xmin::text,
      query_to_xml(format('select count(*), sum(hashtext(t::text || xmin)) from public.%I t', relname), true, false, '')::text
    from pg_class where relnamespace = 'public'::regnamespace and relkind = 'r' order by relname`)
}

/** Returns the number of transactions in which a gateway beside Kong's tables has imported them. */
export async function countImports(database: TestDatabase): Promise<number> {
  const imports = `select distinct first from troop_beside_public.events where body like '%import-kong%'`
  return (await database.query(imports)).length
}
