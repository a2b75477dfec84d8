// For each shipped security plugin: configurations of different strictness, and requests that they treat
// differently. The servers that these plugins call run on loopback.
import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import type { JsonObject } from '../../../src/base/json.ts'
import { type Element, element, elementsOf, tags, text } from '../../../src/base/net/der.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { basic } from '../model/passwords.ts'
import { type Issued, OpensslIssuer } from '../network/issuing.ts'
import { routeId as idOf } from '../proxy/routing.ts'
import { lambdaAt } from './aws-environment.ts'
import { ScriptedIssuer } from './scripted-issuer.ts'
import { signedByDate } from './signing.ts'
import { signedToken } from './token.ts'
import { validatorConfigs } from './validator-configs.ts'

export interface Caller {
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
  readonly certificate?: Issued
}

export interface SecurityPluginSample {
  readonly configs: readonly JsonObject[]
  readonly callers: readonly Caller[]
  /** The kinds of entities that the plugin reads. */
  readonly reads?: readonly string[]
  /** Requests are sent twice, so that the first one uses the limit up. */
  readonly counts?: true
  /** Multiplies the number of configurations, for a plugin whose decision depends on many rows. */
  readonly effort?: number
}

/** The test users. Each has credentials whose names and secrets equal the username. */
export const people = ['ann', 'bob']
export const authorityId = idOf('77')
export const sessionConfig = { secret: 'a secret of sessions', cookie_secure: false }

export class SecurityPluginSamples {
  readonly #issuing = new OpensslIssuer()
  readonly #issuer = new ScriptedIssuer()
  readonly #authorizer = new Upstream()
  readonly #functions = new Upstream()
  readonly #directory = createServer(respondToBinds)
  readonly authorities = ['first', 'second'].map((name) => this.#issuing.authority(name))

  async start(): Promise<this> {
    this.#authorizer.answer = ({ url, headers }, response) =>
      response.writeHead(url === '/lax' || headers.authorization === 'ann' ? 200 : 403).end()
    await once(this.#directory.listen(0, '127.0.0.1'), 'listening')
    await Promise.all([this.#issuer.start(), this.#authorizer.start(), this.#functions.start()])
    return this
  }

  async stop(): Promise<void> {
    this.#issuing.stop()
    this.#directory.close()
    await Promise.all([this.#issuer.stop(), this.#authorizer.stop(), this.#functions.stop()])
  }

  /** @param cookies  a session cookie for each user */
  byName(nowMs: number, cookies: readonly string[]): Readonly<Record<string, SecurityPluginSample>> {
    const bearers = each((sub) => ({ authorization: `Bearer ${this.#issuer.sign({ sub })}` }))
    const openid = { issuer: this.#issuer.url, auth_methods: ['bearer'], audience_required: ['gateway'] }
    const byClaim = { ...openid, consumer_claim: ['sub'] }
    const oidc = {
      discovery: `${this.#issuer.url}/.well-known/openid-configuration`,
      client_id: 'gateway',
      client_secret: 'secret',
      bearer_only: 'yes',
      use_jwks: 'yes',
    }
    const ldap_port = (this.#directory.address() as AddressInfo).port
    const mtls = { ca_certificates: [authorityId], revocation_check_mode: 'SKIP' }
    const llm = {
      route_type: 'llm/v1/chat',
      model: { provider: 'openai', name: 'small', options: { upstream_url: this.#authorizer.url } },
    }
    const transformer = { configs: [{ prompt: 'Translate.', llm }], callers: [prompting('ann')] }
    const snippets = {
      configs: [
        `if not kong.client.load_consumer('bob', true) or not kong.request.get_header('x-a') then return kong.response.exit(403) end`,
        `kong.service.request.clear_header('x-stop')`,
      ].map((code) => ({ access: [code] })),
      callers: [{ headers: { 'x-a': '1' } }],
    }
    const strict = validatorConfigs({ type: 'array' })
    const lax = validatorConfigs({})
    const withJson = [{ headers: { 'content-type': 'application/json', 'content-length': '2' }, body: '{}' }]
    return {
      acl: {
        configs: [{ allow: ['staff'] }, { deny: ['staff'] }].flatMap((list) => [
          list,
          { ...list, include_consumer_groups: true },
        ]),
        callers: [],
        reads: ['acls'],
      },
      acme: { configs: [{ account_email: 'ann@example.com' }], callers: [] },
      'ai-budget': {
        configs: [1, 1e9].map((year) => ({ year, policy: 'local' })),
        callers: [prompting('ann')],
      },
      'ai-prompt-decorator': {
        configs: people.map((content) => ({ prompts: { append: [{ content }] } })),
        callers: [prompting('ann')],
      },
      'ai-prompt-guard': {
        configs: people.map((name) => ({ deny_patterns: [name] })),
        callers: people.map(prompting),
      },
      'ai-prompt-template': {
        configs: [true, false].map((allows) => ({ templates: [], allow_untemplated_requests: allows })),
        callers: [prompting('ann')],
      },
      'ai-proxy': { configs: [llm, { ...llm, route_type: 'preserve' }], callers: [prompting('ann')] },
      'ai-request-transformer': transformer,
      'ai-response-transformer': transformer,
      'aws-lambda': { configs: [lambdaAt(this.#functions.port)], callers: [] },
      'azure-functions': {
        configs: [
          {
            appname: '127',
            hostdomain: `0.0.1:${this.#functions.port}`,
            functionname: 'orders',
            https: false,
          },
        ],
        callers: [],
      },
      'basic-auth': authenticating((name) => ({ authorization: basic(name, name) }), 'basicauth_credentials'),
      'bot-detection': {
        configs: [{ deny: ['robot'] }, {}],
        callers: [{ headers: { 'user-agent': 'robot' } }],
      },
      'forward-auth': {
        configs: ['/strict', '/lax'].map((path) => ({ uri: this.#authorizer.url + path })),
        callers: each((name) => ({ authorization: name })),
      },
      'hmac-auth': authenticating(
        (name) => signedByDate(name, name, new Date(nowMs)),
        'hmacauth_credentials',
      ),
      'ip-restriction': { configs: [{ deny: ['127.0.0.1'] }, { allow: ['127.0.0.1'] }], callers: [] },
      jwt: authenticating((iss) => ({ authorization: `Bearer ${signedToken({ iss }, iss)}` }), 'jwt_secrets'),
      'key-auth': authenticating((name) => ({ apikey: name }), 'keyauth_credentials'),
      'ldap-auth': authenticating(
        (name) => ({ authorization: basic(name, name).replace('Basic', 'ldap') }),
        'consumers',
        {
          ldap_host: '127.0.0.1',
          ldap_port,
          base_dn: 'dc=test',
          attribute: 'uid',
        },
      ),
      'limit-conn': { configs: [{ conn: 100 }, { conn: 100, limit_by: 'consumer' }], callers: [] },
      'mtls-auth': {
        configs: [
          mtls,
          { ...mtls, default_consumer: 'guest' },
          { ...mtls, anonymous: 'guest' },
          { ...mtls, skip_consumer_lookup: true },
        ],
        callers: people.map((name) => ({
          certificate: this.#issuing.issue(`/CN=${name}`, { by: this.authorities[0] as Issued }),
        })),
        reads: ['mtls_auth_credentials', 'ca_certificates'],
        effort: 6,
      },
      'oas-validation': {
        configs: [
          strict['oas-validation'],
          lax['oas-validation'],
          { ...strict['oas-validation'], notify_only_request_validation_failure: true },
        ],
        callers: withJson,
      },
      oauth2: authenticating((name) => ({ authorization: `Bearer ${name}` }), 'oauth2_credentials', {
        enable_client_credentials: true,
        global_credentials: true,
        provision_key: 'key',
      }),
      oidc: { configs: [oidc, { ...oidc, realm: 'other' }], callers: bearers },
      'openid-connect': {
        configs: [
          byClaim,
          openid,
          { ...byClaim, consumer_optional: true },
          { ...byClaim, anonymous: 'guest' },
        ],
        effort: 4,
        callers: bearers,
      },
      'post-function': snippets,
      'pre-function': snippets,
      'rate-limiting': {
        configs: [1, 1e9].map((hour) => ({ hour, policy: 'local', limit_by: 'ip' })),
        callers: [],
        counts: true,
      },
      'rate-limiting-advanced': {
        configs: [1, 1e9].map((limit) => ({
          limit: [limit],
          window_size: [3600],
          identifier: 'ip',
          namespace: 'all',
        })),
        callers: [],
        counts: true,
      },
      'request-size-limiting': {
        configs: [1, 100].map((allowed_payload_size) => ({ allowed_payload_size, size_unit: 'bytes' })),
        callers: [{ headers: { 'content-length': '2' } }],
      },
      'request-termination': {
        configs: [{ status_code: 403 }, { status_code: 403, trigger: 'x-stop' }],
        callers: [{ headers: { 'x-stop': '1' } }],
        effort: 4,
      },
      'request-validator': {
        configs: [strict['request-validator'], lax['request-validator']],
        callers: withJson,
      },
      'response-ratelimiting': {
        configs: [1, 1e9].map((hour) => ({ limits: { units: { hour } }, policy: 'local', limit_by: 'ip' })),
        callers: [],
        counts: true,
      },
      session: { configs: [sessionConfig], callers: cookies.map((cookie) => ({ headers: { cookie } })) },
      'standard-webhooks': {
        configs: people.map((secret_v1) => ({ secret_v1 })),
        callers: each((name) => signedWebhook(name, Math.floor(nowMs / 1000))),
      },
    }
  }
}

type HeadersOf = (name: string) => Readonly<Record<string, string>>

function each(headersOf: HeadersOf): Caller[] {
  return people.map((name) => ({ headers: headersOf(name) }))
}

function prompting(content: string): Caller {
  const body = JSON.stringify({ messages: [{ role: 'user', content }] })
  return { headers: { 'content-length': String(body.length) }, body }
}

function authenticating(headersOf: HeadersOf, kind: string, config: JsonObject = {}): SecurityPluginSample {
  return { configs: [config, { ...config, anonymous: 'guest' }], callers: each(headersOf), reads: [kind] }
}

function signedWebhook(secret: string, seconds: number): Record<string, string> {
  const signature = createHmac('sha256', secret).update(`1.${seconds}.`).digest('base64')
  return { 'webhook-id': '1', 'webhook-timestamp': String(seconds), 'webhook-signature': `v1,${signature}` }
}

/** Responds to LDAP binds, and accepts only the password of `ann`. */
export function respondToBinds(socket: Socket): void {
  const [bindRequest, bindResponse, invalidCredentials] = [0x60, 0x61, 49]
  socket.on('error', () => socket.destroy())
  socket.on('data', (bytes: Buffer) => {
    const [id, operation] = elementsOf((elementsOf(bytes)[0] as Element).content) as [Element, Element]
    if (operation.tag !== bindRequest) return
    const code = operation.content.toString('latin1').endsWith('ann') ? 0 : invalidCredentials
    const result = element(bindResponse, element(tags.enumerated, Buffer.of(code)), text(''), text(''))
    socket.write(element(tags.sequence, element(id.tag, id.content), result))
  })
}
