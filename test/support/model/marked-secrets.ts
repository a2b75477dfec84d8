// A configuration in which every kind of secret contains a marker string, so that tests can search any output
// for leaks.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { certificate, certificateKey } from '../network/certificate.ts'
import type { TestResponse } from '../node/node-process.ts'

export const marker = 'hushhush'

/** A key that looks like an id. */
export const uuidKey = '5ec4e75e-c4e7-4ec4-875e-c4e75ec4e75e'

/** Private keys, and the hashes of passwords, cannot have the marker. */
const secretForms = [marker, uuidKey, 'PRIVATE KEY', '$pbkdf2']

export function showsSecret(text: string): boolean {
  return secretForms.some((form) => text.includes(form))
}

/** @param word  the string that each secret contains */
export function markedFile(word = marker): JsonObject {
  const edits = { headers: [`Authorization:${word}`], querystring: [`token:${word}`], body: [`a:${word}`] }
  const redis = { host: 'redis.test', username: word, password: word }
  const ofSideRoute = {
    'http-log': {
      http_endpoint: `http://127.0.0.1:1/${word}`,
      headers: { Authorization: word },
      custom_fields_by_lua: { token: `return "${word}"` },
    },
    'rate-limiting': { minute: 5, redis },
    'response-ratelimiting': { limits: { sms: { minute: 5 } }, redis },
    'response-transformer': { add: { headers: edits.headers, json: edits.body } },
    'standard-webhooks': { secret_v1: word },
    'request-termination': { message: `see https://ann:${word}@help.test` },
    'request-validator': { version: 'draft4', body_schema: JSON.stringify({ description: word }) },
    'oas-validation': { api_spec: `{"openapi": "3.1.0", "paths": {"/": {"get": {"summary": "${word}"}}}}` },
    session: { secret: word },
    oauth2: { provision_key: word, enable_client_credentials: true },
    'pre-function': { access: [`local token = "${word}"`] },
    loggly: { key: word },
    redirect: { location: `https://other.test/?token=${word}` },
  }
  const names: Record<string, string> = { 'http-log': 'log', 'rate-limiting': 'limit' }
  const plugins = Object.entries(ofSideRoute).map(([name, config]) => ({
    name,
    instance_name: names[name] ?? null,
    config,
  }))
  const routes = [
    { name: 'shop', paths: ['/shop'], plugins: [{ name: 'key-auth' }] },
    { name: 'side', paths: ['/side'], plugins },
  ]
  const probes = { headers: { Authorization: [word] } }
  return {
    _format_version: '3.0',
    services: [{ name: 'shop', url: 'http://127.0.0.1:1', routes }],
    plugins: [
      {
        name: 'request-transformer',
        config: { add: edits, replace: { uri: `/bot${word}/send?token=${word}` } },
      },
    ],
    upstreams: [{ name: 'pool', healthchecks: { active: probes }, targets: [{ target: '127.0.0.1:1' }] }],
    certificates: [
      { cert: `${certificate}\n${certificateKey}`, key: certificateKey, snis: [{ name: 'shop.test' }] },
    ],
    key_sets: [{ name: 'signing' }],
    keys: [{ name: 'one', kid: 'one', set: 'signing', pem: { private_key: certificateKey } }],
    consumers: [
      {
        username: 'mira',
        keyauth_credentials: [{ key: `${word}-key` }, { key: `${word}-second` }],
        basicauth_credentials: [{ username: 'mira', password: word }],
        hmacauth_credentials: [{ username: 'mira', secret: `${word}-hmac` }],
        jwt_secrets: [{ key: 'mira', secret: word, rsa_public_key: certificateKey }],
        oauth2_credentials: [{ name: 'app', client_id: 'app', client_secret: word }],
      },
    ],
  }
}

type Ask = (request: string, body?: JsonObject) => Promise<TestResponse>

const secrets = { access_token: `${marker}-access`, refresh_token: `${marker}-refresh`, expires_in: 0 }

/** Adds what a file cannot have: tokens, a key that appears in no file, and the rows of Kong 0.8. */
export async function addMarkedRows(gateway: Ask, apis: Ask): Promise<void> {
  await addMarkedTokens(gateway)
  await addMarkedApis(apis)
}

export async function addMarkedTokens(gateway: Ask): Promise<void> {
  const { id } = (await gateway('GET /oauth2/app')).body
  await add(gateway, '/oauth2_tokens', { credential: { id }, ...secrets })
  await add(gateway, '/consumers/mira/key-auth', { key: uuidKey })
}

export async function addMarkedApis(apis: Ask): Promise<void> {
  const upstream_url = `http://127.0.0.1:1/?token=${marker}`
  await add(apis, '/apis', { name: 'old', request_host: 'old.test', upstream_url })
  const configs = {
    'request-transformer': { add: { querystring: [`token:${marker}`] } },
    'http-log': { http_endpoint: `http://127.0.0.1:1/${marker}` },
    oauth2: { provision_key: marker },
    loggly: { key: marker },
    runscope: { api_endpoint: 'http://127.0.0.1:1', bucket_key: marker, access_token: marker },
    ssl: { cert: certificate, key: certificateKey },
  }
  for (const [name, config] of Object.entries(configs)) await add(apis, '/apis/old/plugins', { name, config })
  await add(apis, '/consumers', { username: 'mira' })
  await add(apis, '/consumers/mira/key-auth', { key: marker })
  await add(apis, '/consumers/mira/basic-auth', { username: 'mira', password: marker })
  await add(apis, '/consumers/mira/hmac-auth', { username: 'mira', secret: marker })
  await add(apis, '/consumers/mira/jwt', { secret: marker })
  const client = { name: 'app', client_secret: marker, redirect_uri: 'http://app.test/' }
  await add(apis, '/oauth2_tokens', {
    credential_id: (await add(apis, '/consumers/mira/oauth2', client)).id,
    ...secrets,
  })
}

async function add(ask: Ask, path: string, row: JsonObject) {
  const { status, text, body } = await ask(`POST ${path}`, row)
  expect(status, `${path}: ${text}`).to.equal(201)
  return body
}

/** Returns `markedFile` without the plugins that an older release lacks. */
export function markedFileWith(enabledPlugins: readonly string[]) {
  return JSON.parse(JSON.stringify(markedFile()), (name, value) =>
    name === 'plugins' ? value.filter(({ name }: { name: string }) => enabledPlugins.includes(name)) : value,
  )
}
