// The defaults that the image kong/kong-gateway stores in addition to those of Kong 3.9, by its published
// schemas.
import type { JsonObject } from '../../../src/base/json.ts'
import type { TestDatabase } from '../datastore/postgres.ts'
import { insertKongRows, kongId } from './kong-rows.ts'

const websocketPhases = { ws_handshake: [], ws_client_frame: [], ws_upstream_frame: [], ws_close: {} }
const redis = { cloud_authentication: { auth_provider: null, aws_is_serverless: true } }
const counters = ['request_count', 'cache_datastore_hits_total', 'cache_datastore_misses_total']

/** Each version also has the defaults of the versions before it. */
export const enterpriseDefaults: Readonly<Record<string, JsonObject>> = {
  // 3.4 and 3.9
  oauth2: { persistent_refresh_token: false },
  'pre-function': websocketPhases,
  'post-function': websocketPhases,
  statsd: { metrics: counters.map((name) => ({ name, stat_type: 'counter', sample_rate: 1 })) },
  // 3.10
  cors: { allow_origin_absent: true },
  'key-auth': { identity_realms: [{ scope: 'cp', id: null, region: null }] },
  prometheus: { wasm_metrics: false },
  session: { hash_subject: false, store_metadata: false, bind: null },
  // 3.13
  acme: { storage_config: { redis } },
  'basic-auth': { brute_force_protection: { strategy: 'off', redis: { port: 6379 } } },
  datadog: { route_name_tag: null },
  'http-log': { ssl_verify: null },
  opentelemetry: { access_logs_endpoint: null, metrics: { endpoint: null, push_interval: 60 } },
  'rate-limiting': { redis },
  'response-ratelimiting': { redis },
  'tcp-log': { ssl_verify: false },
}

/** Changes the tables of `fillKong`. The consumer `user-0` becomes the administrator of KONG_PASSWORD. */
export async function makeEnterprise(kong: TestDatabase): Promise<void> {
  await kong.query(`alter table consumers add username_lower text default 'name', add type int default 0;
    alter table plugins add ordering jsonb;
    alter table services add tls_sans jsonb;
    alter table upstreams add sticky_sessions_cookie text, add sticky_sessions_cookie_path text default '/';
    update plugins set protocols = protocols || '{ws,wss}' where name ~ 'auth';
    update consumers set type = 2 where username = 'user-0';
    create table rbac_users as select id as ws_id from workspaces`)
  for (const table of ['admins', 'credentials', 'login_attempts', 'consumer_reset_secrets']) {
    await kong.query(`create table ${table} (consumer_id uuid references consumers)`)
    await insertKongRows(kong, table, { consumer_id: kongId('user-0') })
  }
  for (const [name, config] of Object.entries(enterpriseDefaults))
    await kong.query('update plugins set config = config || $2 where name = $1', [name, config])
}
