// Fills Kong's tables with each kind of entity, each plugin that Kong and Troop share, and any number of
// consumers.
import { createPublicKey, hash, pbkdf2Sync } from 'node:crypto'
import { join } from 'node:path'
import type { JsonObject } from '../../../src/base/json.ts'
import type { TestDatabase } from '../datastore/postgres.ts'
import { certificate, certificateKey, rootCertificate } from '../network/certificate.ts'
import { lambdaAt } from '../plugins/aws-environment.ts'
import type { KongVersion } from './kong-database.ts'

type Queryable = Pick<TestDatabase, 'query'>

/** The authentication plugins. Each has a route with the plugin's name as the path. */
export const authPlugins = ['key-auth', 'basic-auth', 'oauth2'] as const

const receiver = { host: '127.0.0.1', port: 9 }
const endpoint = 'http://127.0.0.1:9/'
const withDefaults = `basic-auth bot-detection correlation-id cors datadog grpc-web hmac-auth jwt key-auth prometheus
  request-size-limiting request-termination request-transformer response-transformer statsd syslog zipkin`

const commonConfigs: Readonly<Record<string, JsonObject>> = {
  ...Object.fromEntries(withDefaults.split(/\s+/).map((name) => [name, {}])),
  acl: { allow: ['staff'], deny: null },
  'aws-lambda': lambdaAt(9),
  'azure-functions': { appname: '127', hostdomain: '0.0.1:9', functionname: 'orders' },
  'file-log': { path: '/dev/null' },
  'grpc-gateway': { proto: join(import.meta.dirname, '../plugins/library.proto') },
  'http-log': { http_endpoint: endpoint },
  'ip-restriction': { allow: ['127.0.0.1'] },
  'ldap-auth': { ldap_host: '127.0.0.1', base_dn: 'dc=test', attribute: 'cn' },
  loggly: { key: 'token', ...receiver },
  oauth2: { enable_client_credentials: true, provision_key: 'provision' },
  // Lua writes an empty list as an object.
  'pre-function': { access: ['return'], log: {} },
  'post-function': { access: ['return'] },
  'proxy-cache': { strategy: 'memory' },
  'response-ratelimiting': { limits: { videos: { minute: 1 } } },
  session: { secret: 'a secret of sessions' },
  'tcp-log': receiver,
  'udp-log': receiver,
}

const llm = {
  route_type: 'llm/v1/chat',
  auth: { header_name: 'Authorization', header_value: 'Bearer a-key' },
  model: { provider: 'openai', name: 'small', options: { upstream_url: endpoint } },
}

export const kongConfigs: Readonly<Record<KongVersion, Readonly<Record<string, JsonObject>>>> = {
  '3.4': {
    ...commonConfigs,
    acme: { account_email: 'a@example.com', storage_config: { redis: { auth: 'pw', namespace: '' } } },
    opentelemetry: { endpoint },
    'rate-limiting': { minute: 5, redis_host: '127.0.0.1', redis_port: 6380, redis_password: null },
  },
  '3.9': {
    ...commonConfigs,
    acme: { account_email: 'a@example.com' },
    opentelemetry: { traces_endpoint: endpoint },
    'rate-limiting': { minute: 5, redis: { host: '127.0.0.1', port: 6380 } },
    'ai-prompt-decorator': { prompts: { prepend: [{ role: 'system', content: 'Be brief.' }] } },
    'ai-prompt-guard': { deny_patterns: ['salary'] },
    'ai-prompt-template': { templates: [{ name: 'say', template: '{"prompt":"{{word}}"}' }] },
    'ai-proxy': llm,
    'ai-request-transformer': { prompt: 'Translate.', llm },
    'ai-response-transformer': { prompt: 'Translate.', llm },
    redirect: { location: endpoint },
    'standard-webhooks': { secret_v1: 'c2VjcmV0' },
  },
}

/** Returns the same id for the same string. */
export function kongId(text: string): string {
  return hash('md5', text).replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

export async function insertKongRows(
  database: Queryable,
  table: string,
  ...rows: readonly JsonObject[]
): Promise<void> {
  const columns = [...new Set(rows.flatMap(Object.keys))].map((name) => `"${name}"`)
  await database.query(
    `insert into ${table} (${columns}) select ${columns} from json_populate_recordset(null::${table}, $1)`,
    [JSON.stringify(rows)],
  )
}

/** Lists are in Postgres' own notation, since Postgres 9.5 cannot convert JSON arrays. */
export async function fillKong(
  database: Queryable,
  version: KongVersion,
  upstreamUrl: string,
  consumers: number,
): Promise<void> {
  const add = (table: string, name: string, row: JsonObject) =>
    insertKongRows(database, table, { id: kongId(name), ...row })
  for (const [table, row] of Object.entries(singleRows(upstreamUrl))) await add(table, table, row)
  const route = { service_id: kongId('services'), protocols: '{http,https}' }
  for (const name of [...authPlugins, 'others'])
    await add('routes', name, { ...route, name, paths: `{/${name}}` })
  await add('routes', 'expression', { ...route, expression: 'http.path == "/expression"', priority: 7 })
  await add('routes', 'stream', {
    ...route,
    protocols: '{tcp}',
    destinations: '{"{\\"port\\": 9, \\"ip\\": null}"}',
  })
  for (const [name, config] of Object.entries(kongConfigs[version])) {
    const route_id = kongId(authPlugins.find((guard) => guard === name) ?? 'others')
    const scope = name === 'acme' ? { enabled: false } : { enabled: true, route_id }
    await add('plugins', name, {
      name,
      config,
      protocols: '{grpc,grpcs,http,https}',
      cache_key: name,
      ...scope,
    })
  }
  for (let from = 0; from < consumers; from += 5000) {
    const batch = Array.from({ length: Math.min(5000, consumers - from) }, (_, i) => rowsOfConsumer(from + i))
    for (const table of Object.keys(rowsOfConsumer(0)))
      await insertKongRows(database, table, ...batch.map((rows) => rows[table] as JsonObject))
  }
}

/** Returns the headers with which a consumer passes the route of an authentication plugin. */
export function kongLogin(guard: (typeof authPlugins)[number], consumer: number): Record<string, string> {
  if (guard === 'key-auth') return { apikey: `key-${consumer}` }
  if (guard === 'oauth2') return { authorization: `Bearer token-${consumer}` }
  return { authorization: `Basic ${btoa(`user-${consumer}:password-${consumer}`)}` }
}

const grant = { credential_id: kongId('oauth2_credentials'), service_id: kongId('services') }
const [past, future] = ['2020-01-02T03:04:05Z', '2100-01-01T00:00:00Z']

/** Columns that Kong's upgrades leave null are null here too. */
function singleRows(upstreamUrl: string): Record<string, JsonObject> {
  const consumer_id = kongId('consumers')
  const public_key = createPublicKey(certificateKey).export({ type: 'spki', format: 'pem' }) as string
  const timeouts = { connect_timeout: 60_000, read_timeout: 60_000, write_timeout: 60_000 }
  const digest = pbkdf2Sync('app-secret', 'twelve bytes', 10_000, 32, 'sha512').toString('base64')
  const client_secret = `$pbkdf2-sha512$i=10000,l=32$${btoa('twelve bytes')}$${digest.replace('=', '')}`
  return {
    sm_vaults: { name: 'env', prefix: 'own', config: { prefix: 'OWN_' } },
    ca_certificates: { cert: rootCertificate, cert_digest: 'computed again' },
    certificates: { cert: certificate, key: certificateKey },
    snis: { name: 'shop.test', certificate_id: kongId('certificates') },
    key_sets: { name: 'set' },
    keys: { set_id: kongId('key_sets'), kid: '1', pem: { public_key, private_key: null } },
    upstreams: { name: 'pool', slots: 100, algorithm: 'round-robin', hash_on: 'none', hash_fallback: 'none' },
    targets: { upstream_id: kongId('upstreams'), target: new URL(upstreamUrl).host, weight: 100 },
    services: { name: 'shop', protocol: 'http', host: 'pool', port: 80, retries: 5, ...timeouts },
    consumers: { username: 'Zoë', tags: '{a,b}', created_at: past, updated_at: '2021-01-01T00:00:00Z' },
    acls: { consumer_id, group: 'staff' },
    keyauth_credentials: { consumer_id, key: 'expired', ttl: past },
    hmacauth_credentials: { consumer_id, username: 'zoe', secret: 'hmac-secret' },
    jwt_secrets: { consumer_id, key: 'zoe', secret: 'jwt-secret', algorithm: 'HS256' },
    oauth2_credentials: { consumer_id, name: 'app', client_id: 'app', client_secret, hash_secret: true },
    oauth2_authorization_codes: { ...grant, code: 'code', ttl: future },
    oauth2_tokens: { ...grant, access_token: 'expired', token_type: 'bearer', expires_in: 0, ttl: past },
    sessions: { session_id: 'session', ttl: future },
  }
}

function rowsOfConsumer(number: number): Record<string, JsonObject> {
  const username = `user-${number}`
  const id = kongId(username)
  return {
    consumers: { id, username },
    keyauth_credentials: { id, consumer_id: id, key: `key-${number}` },
    basicauth_credentials: {
      id,
      consumer_id: id,
      username,
      password: hash('sha1', `password-${number}${id}`),
    },
    oauth2_tokens: {
      id,
      ...grant,
      access_token: `token-${number}`,
      token_type: 'bearer',
      expires_in: 7200,
      ttl: future,
    },
  }
}
