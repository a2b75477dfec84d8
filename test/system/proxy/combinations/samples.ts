// The features that are paired: at least one configuration of each shipped plugin, the manual's recipes, and
// custom security plugins. A sample with `rejects` is a check.
import { createHmac } from 'node:crypto'
import { devNull } from 'node:os'
import { join } from 'node:path'
import type { JsonObject } from '../../../../src/base/json.ts'
import { basic } from '../../../support/model/passwords.ts'
import { lambdaAt } from '../../../support/plugins/aws-environment.ts'
import { authorityId } from '../../../support/plugins/security-plugin-samples.ts'
import { signedByDate } from '../../../support/plugins/signing.ts'
import { signedToken } from '../../../support/plugins/token.ts'
import { validatorConfigs } from '../../../support/plugins/validator-configs.ts'
import { customSecurityPlugins, luaSecurityPlugin, ownHeaderOf } from './custom-security-plugins.ts'
import type { Servers } from './servers.ts'

export type Person = 'ann' | 'bob'

/** The parts that a sample adds to a request. */
export interface Caller {
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly query?: Readonly<Record<string, string>>
  /** The text of the prompt in the body. */
  readonly prompt?: string
  /** The owner of the credentials. Default: ann, who is in the group `staff`. */
  readonly person?: Person
  readonly certificateOf?: Person
  /** The client's address. */
  readonly from?: string
}

export interface Sample {
  readonly name: string
  readonly plugins: readonly { name: string; config: JsonObject; consumer?: string }[]
  /** Returns what a request needs in order to pass. */
  readonly needs?: (person: Person, body: Buffer) => Caller
  readonly rejects?: Caller
  /** The check rejects a request after an earlier one has used up a limit, or while that one is open. */
  readonly limits?: 'total' | 'open'
  /**
   * `consumer` if the sample identifies the caller's consumer, and `stranger` if it only checks credentials.
   */
  readonly identifies?: 'consumer' | 'stranger'
  readonly needsConsumer?: true
  /** Headers that the service would trust as set by this plugin. */
  readonly vouchesFor?: readonly string[]
  /** Headers that the sample sets or removes. The service must not get the client's spellings with `_`. */
  readonly writes?: readonly string[]
  /** The sample is configured to change this body. */
  readonly edits?: 'request' | 'response'
  /** The sample translates the request and the response to and from gRPC. */
  readonly transcodes?: true
  /** The sample accepts only JSON. */
  readonly needsJson?: true
  /** The sample responds to every request itself. */
  readonly responds?: true
  /** The sample responds in place of the service, or calls a model. */
  readonly serves?: true
  /** Every run pairs this check with every other sample. */
  readonly meetsAll?: true
}

type Facts = Partial<Sample>

/** Each request has another value in this header, unless it is meant to hit a limit. */
export const limitHeader = 'x-turn'

export function samplesFor(servers: Servers): Sample[] {
  return [
    ...authentication(servers),
    ...recipes(),
    ...securitySamples(servers),
    ...validators(),
    ...limits(),
    ...serviceSubstitutes(servers),
    ...transformers(servers),
    ...reporters(servers),
  ]
}

function sample(plugin: string, config: JsonObject = {}, facts: Facts = {}): Sample {
  return { name: plugin, plugins: [{ name: plugin, config }], ...facts }
}

const withKey = (person: Person): Caller => ({ headers: { apikey: person } })
const withPassword = (person: Person): Caller => ({ headers: { authorization: basic(person, person) } })

function authentication({ issuer, ldapPort }: Servers): Sample[] {
  const by = (needs: NonNullable<Sample['needs']>): Facts => ({ needs, rejects: {}, identifies: 'consumer' })
  const bearer: Facts = {
    ...by((sub) => ({ headers: { authorization: `Bearer ${issuer.sign({ sub })}` } })),
    rejects: { headers: { authorization: 'Bearer wrong' } },
  }
  const ldap = { ldap_host: '127.0.0.1', ldap_port: ldapPort, base_dn: 'dc=test', attribute: 'uid' }
  const ldapLogin = { 'proxy-authorization': basic('ann', 'ann').replace('Basic', 'ldap') }
  const openid = { issuer: issuer.url, auth_methods: ['bearer'], audience_required: ['gateway'] }
  const absentClaim = {
    upstream_headers_claims: ['email'],
    upstream_headers_names: ['x-authenticated-email'],
  }
  const oidc = { client_id: 'gateway', client_secret: 'secret', bearer_only: 'yes', use_jwks: 'yes' }
  return [
    sample('key-auth', { key_in_body: true, hide_credentials: true }, by(withKey)),
    sample('basic-auth', {}, by(withPassword)),
    sample(
      'hmac-auth',
      {},
      by((person) => ({ headers: signedByDate(person, person) })),
    ),
    sample(
      'jwt',
      { header_names: ['x-jwt'] },
      by((iss) => ({ query: { jwt: signedToken({ iss }, iss) } })),
    ),
    sample(
      'jwt',
      { ...absentClaim, header_names: ['x-jwt'] },
      {
        ...by((iss) => ({ query: { jwt: signedToken({ iss }, iss) } })),
        name: 'jwt with claim headers',
        vouchesFor: absentClaim.upstream_headers_names,
      },
    ),
    sample(
      'oauth2',
      {
        enable_client_credentials: true,
        global_credentials: true,
        auth_header_name: 'x-token',
        hide_credentials: true,
      },
      { ...by((person) => ({ headers: { 'x-token': person } })), writes: ['x-token'] },
    ),
    sample(
      'mtls-auth',
      { ca_certificates: [authorityId], revocation_check_mode: 'SKIP' },
      {
        ...by((person) => ({ certificateOf: person })),
        vouchesFor: ['x-client-cert-dn', 'x-client-cert-san'],
      },
    ),
    sample('ldap-auth', ldap, { ...by(() => ({ headers: ldapLogin })), identifies: 'stranger' }),
    sample(
      'openid-connect',
      { ...openid, ...absentClaim, consumer_claim: ['sub'] },
      { ...bearer, vouchesFor: absentClaim.upstream_headers_names },
    ),
    sample(
      'oidc',
      { ...oidc, discovery: `${issuer.url}/.well-known/openid-configuration` },
      { ...bearer, identifies: 'stranger', vouchesFor: ['x-userinfo', 'x-id-token', 'x-access-token'] },
    ),
    sample(
      'session',
      { secret: 'secret', request_headers: ['subject'] },
      { vouchesFor: ['session-subject'] },
    ),
  ]
}

/** From plugins.md and session.md. */
function recipes(): Sample[] {
  const orNobody = (name: string) => ({ name, config: { anonymous: 'nobody' } })
  const shutOut = (consumer: string) => ({
    name: 'request-termination',
    consumer,
    config: { status_code: 401 },
  })
  const login = { rejects: {}, identifies: 'consumer' } as const
  return [
    {
      name: 'the recipe "key or password"',
      plugins: [orNobody('key-auth'), orNobody('basic-auth'), shutOut('nobody')],
      needs: withKey,
      ...login,
    },
    {
      name: 'the recipe "session"',
      plugins: [{ name: 'session', config: { storage: 'kong' } }, orNobody('basic-auth'), shutOut('nobody')],
      needs: withPassword,
      ...login,
    },
    { name: 'a banned consumer', plugins: [shutOut('bob')], rejects: { person: 'bob' }, needsConsumer: true },
  ]
}

function securitySamples({ http }: Servers): Sample[] {
  const byHeader = (name: string): Facts => ({ rejects: { headers: { [name]: '1' } } })
  const ofCode = (name: string): Facts => ({ ...byHeader(name), writes: [ownHeaderOf(name)] })
  const authorizer = { uri: `${http.url}/authorizer`, request_headers: ['x-pass'] }
  return [
    sample('acl', { allow: ['staff'] }, { rejects: { person: 'bob' }, needsConsumer: true }),
    sample(
      'ai-prompt-guard',
      { deny_patterns: ['password'] },
      { rejects: { prompt: 'password' }, needsJson: true },
    ),
    sample(
      'ai-prompt-template',
      { templates: [{ name: 'ask', template: '{"prompt":"{{question}}"}' }] },
      { needsJson: true },
    ),
    sample('bot-detection', { deny: ['robot'] }, { rejects: { headers: { 'user-agent': 'robot' } } }),
    sample(
      'forward-auth',
      { ...authorizer, upstream_headers: ['x-authenticated-user'] },
      { needs: () => ({ headers: { 'x-pass': '1' } }), rejects: {}, vouchesFor: ['x-authenticated-user'] },
    ),
    sample('ip-restriction', { deny: ['127.0.0.2'] }, { rejects: { from: '127.0.0.2' } }),
    sample(
      'request-size-limiting',
      { allowed_payload_size: 1, size_unit: 'kilobytes' },
      { rejects: { prompt: 'long'.repeat(300) } },
    ),
    sample('request-termination', { status_code: 403, trigger: 'x-stop' }, byHeader('x-stop')),
    sample('request-termination', {}, { name: 'maintenance', rejects: {}, responds: true }),
    sample(
      'standard-webhooks',
      { secret_v1: 'secret' },
      { needs: (_, body) => signedWebhook(body), rejects: {} },
    ),
    ...['pre-function', 'post-function'].map((name) =>
      sample(name, { access: [luaSecurityPlugin(name)] }, ofCode(name)),
    ),
    ...customSecurityPlugins.map((name) => sample(name, {}, ofCode(name))),
  ]
}

/** The cache does not tell requests apart by a header, so one with an invalid header would be a hit. */
function validators(): Sample[] {
  const message = { properties: { content: { not: { const: 'invalid' } } } }
  const forBodies = validatorConfigs({ properties: { messages: { items: message } } })
  const count = { in: 'header', name: 'x-count' }
  const operation = { parameters: [{ ...count, schema: { type: 'integer' } }], requestBody: anyBody }
  const forHeaders = {
    'request-validator': { parameter_schema: [{ ...count, schema: '{"type":"integer"}' }] },
    'oas-validation': {
      api_spec: JSON.stringify({ openapi: '3.0.3', paths: { '/call': { post: operation } } }),
    },
  }
  return [
    ...Object.entries(forBodies).map(([name, config]) =>
      sample(name, config, { rejects: { prompt: 'invalid', headers: asJson }, meetsAll: true }),
    ),
    ...Object.entries(forHeaders).map(([name, config]) =>
      sample(name, config, { name: `${name} for a header`, rejects: { headers: { 'x-count': 'many' } } }),
    ),
  ]
}

const asJson = { 'content-type': 'application/json' }
const anyBody = { content: { '*/*': {} } }

function limits(): Sample[] {
  const byTurn = { limit_by: 'header', header_name: limitHeader, policy: 'local' }
  const total: Facts = { rejects: {}, limits: 'total' }
  const advanced = { limit: [1], window_size: [315_360_000], identifier: 'header', header_name: limitHeader }
  const units = { limits: { units: { year: 1 } }, limit_by: 'ip', block_on_first_violation: true }
  return [
    sample('ai-budget', { year: 2000, ...byTurn }, { ...total, needsJson: true, edits: 'request' }),
    sample('limit-conn', { conn: 1, ...byTurn }, { rejects: {}, limits: 'open' }),
    sample('rate-limiting', { year: 1, ...byTurn }, total),
    sample('rate-limiting-advanced', { ...advanced, namespace: 'all' }, total),
    sample('response-ratelimiting', units, total),
  ]
}

function serviceSubstitutes({ http }: Servers): Sample[] {
  const serves = true
  const lambda = (name: string, config: JsonObject, facts: Facts = {}) =>
    sample('aws-lambda', { ...lambdaAt(http.port), ...config }, { name, serves, ...facts })
  const azure = { appname: '127', hostdomain: `0.0.1:${http.port}`, https: false, routeprefix: 'azure' }
  const cached = { request_method: ['POST'], content_type: ['application/json', 'application/octet-stream'] }
  return [
    sample('ai-proxy', modelAt(`${http.url}/provider`), { serves, needsJson: true, edits: 'request' }),
    lambda('aws-lambda', {}, { needsJson: true }),
    lambda('aws-lambda with forwarded parts', {
      forward_request_body: true,
      forward_request_headers: true,
      forward_request_uri: true,
    }),
    lambda('aws-lambda with the event of API Gateway', {
      awsgateway_compatible: true,
      base64_encode_body: false,
    }),
    sample(
      'azure-functions',
      { ...azure, functionname: 'orders' },
      { serves, vouchesFor: ['x-functions-key'] },
    ),
    sample('proxy-cache', { strategy: 'memory', ...cached }, { serves }),
  ]
}

function transformers({ http }: Servers): Sample[] {
  const transformer = { prompt: 'Repeat it.', llm: modelAt(`${http.url}/model`) }
  const preflight = { origin: 'http://shop.test', 'access-control-request-method': 'POST' }
  const addsJson = ['added:1']
  return [
    // No route has a host, so the plugin orders no certificate.
    sample('acme', { account_email: 'ann@example.com', api_uri: `${http.url}/logs` }),
    sample(
      'ai-prompt-decorator',
      { prompts: { prepend: [{ role: 'system', content: 'Be brief.' }] } },
      { needsJson: true, edits: 'request' },
    ),
    sample('ai-request-transformer', transformer, { needsJson: true, serves: true }),
    sample('ai-response-transformer', transformer, { needsJson: true }),
    sample('canary', { upstream_uri: '/service/canary', percentage: 100 }),
    sample('compression'),
    sample('correlation-id', {}, { writes: ['kong-request-id'] }),
    sample('cors'),
    sample(
      'cors',
      {},
      { name: 'a preflight', needs: () => ({ method: 'OPTIONS', headers: preflight }), responds: true },
    ),
    sample('grpc-gateway', { proto: join(import.meta.dirname, 'calls.proto') }, { transcodes: true }),
    sample(
      'grpc-web',
      {},
      { transcodes: true, needs: () => ({ headers: { 'content-type': 'application/grpc-web' } }) },
    ),
    sample('redirect', { location: `${http.url}/logs` }, { responds: true }),
    sample(
      'request-transformer',
      {
        remove: { headers: ['x-removed'] },
        rename: { headers: ['x-absent:x-renamed'] },
        replace: { headers: ['x-replaced:own'] },
        add: { headers: ['x-added:own'], body: addsJson },
        append: { headers: ['x-appended:own'] },
      },
      { edits: 'request', writes: ['x-removed', 'x-renamed', 'x-replaced', 'x-added', 'x-appended'] },
    ),
    sample('response-transformer', { add: { json: addsJson } }, { edits: 'response' }),
  ]
}

function reporters({ http, udp, tcpPort }: Servers): Sample[] {
  const endpoint = `${http.url}/logs`
  const overUdp = { host: '127.0.0.1', port: udp.port }
  return [
    ...['datadog', 'statsd', 'udp-log'].map((name) => sample(name, overUdp)),
    sample('file-log', { path: devNull }),
    sample('http-log', { http_endpoint: endpoint }),
    sample('loggly', { ...overUdp, key: 'key' }),
    sample('opentelemetry', { traces_endpoint: endpoint }),
    sample('prometheus', { status_code_metrics: true, latency_metrics: true }),
    // No record has this severity, so the machine's syslog gets none.
    sample('syslog', { log_level: 'emerg' }),
    sample('tcp-log', { host: '127.0.0.1', port: tcpPort }),
    sample('zipkin', { http_endpoint: endpoint, sample_ratio: 1 }),
  ]
}

function modelAt(upstream_url: string): JsonObject {
  const auth = { header_name: 'Authorization', header_value: 'Bearer hush' }
  return {
    route_type: 'llm/v1/chat',
    auth,
    model: { provider: 'openai', name: 'small', options: { upstream_url } },
  }
}

function signedWebhook(body: Buffer): Caller {
  const seconds = String(Math.floor(Date.now() / 1000))
  const signature = createHmac('sha256', 'secret').update(`1.${seconds}.`).update(body).digest('base64')
  return {
    headers: { 'webhook-id': '1', 'webhook-timestamp': seconds, 'webhook-signature': `v1,${signature}` },
  }
}
