// Each plugin for routes lets a request pass and rejects one, over each protocol that clients use.
import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { chmod, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import type { ClientHttp2Session } from 'node:http2'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { element, integer, text } from '../../../../src/base/net/der.ts'
import { gatewayPlugins } from '../../../../src/plugins/shipped/plugins.ts'
import { requestsTotal } from '../../../../src/plugins/shipped/prometheus/metrics.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { requireContract } from '../../../support/contract-folder.ts'
import { basic, cheapHash } from '../../../support/model/passwords.ts'
import { UdpSink } from '../../../support/network/udp-sink.ts'
import { lambdaAt } from '../../../support/plugins/aws-environment.ts'
import { MockProvider } from '../../../support/plugins/mock-provider.ts'
import { ScriptedIssuer } from '../../../support/plugins/scripted-issuer.ts'
import { signedByDate } from '../../../support/plugins/signing.ts'
import { signedToken } from '../../../support/plugins/token.ts'
import { validatorConfigs } from '../../../support/plugins/validator-configs.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { GrpcServer } from '../../../support/proxy/grpc-server.ts'
import { beginHttp2, openHttp2 } from '../../../support/proxy/http2-client.ts'
import { route } from '../../../support/proxy/models.ts'
import { ask, type RawRequest, type RawResponse, readFullResponse } from '../../../support/proxy/raw-http.ts'
import { root } from '../../../support/sources.ts'
import { until } from '../../../support/wait.ts'

interface Receivers {
  /** Approves requests with `Authorization`. */
  readonly judge: string
  /** Reports the token `good` as active. */
  readonly issuer: string
  /** Host and port. */
  readonly tcp: JsonObject
  readonly udp: JsonObject
  readonly http: string
  readonly llm: JsonObject
  readonly folder: string
  readonly directory: number
}

/** A request and its expected response: the status, headers as `name: value`, and the body. */
type Exchange = readonly [status: number, shown: RegExp, request?: RawRequest & { readonly target?: string }]

interface Case {
  readonly config?: JsonObject | ((at: Receivers) => JsonObject)
  /** The plugin rejects no request itself. key-auth does, and the plugin also handles that rejection. */
  readonly isBehindKey?: true
  readonly isForAllRoutes?: true
  readonly passes: Exchange
  readonly refused: Exchange
  /** The data that the plugin's receiver gets for the two requests. */
  readonly sends?: readonly RegExp[]
}

const withKey = { headers: ['apikey', 'bob'] }
const post = (body: string | Buffer, ...headers: string[]) => ({ method: 'POST', headers, body })
const grpcMessage = Buffer.from('\0\0\0\0\x05hello')

/** @param config  the configuration of a plugin that reports requests to a receiver */
function observer(config: Case['config'] = {}, sends?: readonly RegExp[]): Case {
  const isBehindKey = true
  return {
    config,
    isBehindKey,
    passes: [200, /"url"/, withKey],
    refused: [401, /No API key/],
    ...(sends && { sends }),
  }
}

function validator(config: JsonObject): Case {
  const postJson = (body: string) => post(body, 'Content-Type', 'application/json')
  return {
    config,
    passes: [200, /"body":"\[ 1.0 ]"/, postJson('[ 1.0 ]')],
    refused: [400, /conform to schema/, postJson('{}')],
  }
}
const forLists = validatorConfigs({ type: 'array' })

const records = (name: string) =>
  [200, 401].map((status) => new RegExp(`"host":"${name}".*"status":${status}`))

const cases: Readonly<Record<string, Case>> = {
  acme: {
    config: ({ judge }) => ({ account_email: 'ops@example.com', api_uri: judge }),
    isBehindKey: true,
    isForAllRoutes: true,
    passes: [200, /\nproof$/, { target: `/.well-known/acme-challenge/${'t'.repeat(43)}` }],
    refused: [401, /No API key/, { target: `/.well-known/acme-challenge/${'u'.repeat(43)}` }],
  },
  acl: {
    config: { allow: ['team'] },
    passes: [200, /"x-consumer-groups":"team"/, withKey],
    refused: [403, /You cannot consume this service/, { headers: ['apikey', 'ann'] }],
  },
  'aws-lambda': observer(({ http }) => lambdaAt(Number(new URL(http).port))),
  'azure-functions': observer(({ http }) => ({
    appname: '127',
    hostdomain: `0.0.1:${new URL(http).port}`,
    functionname: 'orders',
    https: false,
  })),
  'ai-budget': {
    config: { year: 100, max_tokens: 50, policy: 'local' },
    passes: [200, /x-ai-budget-remaining-year: 45\n/, post('{"prompt":"a"}')],
    refused: [429, /insufficient_quota/, post('{"prompt":"a","n":2,"max_tokens":50}')],
  },
  'ai-prompt-decorator': {
    config: { prompts: { append: [{ content: 'Be brief' }] } },
    passes: [200, /Be brief/, post('{"messages":[{}]}')],
    refused: [400, /only supports llm.chat/, post('{}')],
  },
  'ai-prompt-guard': {
    config: { deny_patterns: ['b'] },
    passes: [200, /"url"/, post('{"prompt":"a"}')],
    refused: [400, /bad request/, post('{"prompt":"b"}')],
  },
  'ai-prompt-template': {
    config: { templates: [{ name: 'a', template: '{"prompt":"filled"}' }] },
    passes: [200, /filled/, post('{"prompt":"{template://a}"}')],
    refused: [400, /could not find/, post('{"prompt":"{template://b}"}')],
  },
  'ai-proxy': {
    config: ({ llm }) => llm,
    passes: [200, /Bonjour/, post('{"messages":[{"role":"user","content":"Hello"}]}')],
    refused: [400, /valid prompts/, post('{}')],
  },
  'ai-request-transformer': {
    config: ({ llm }) => ({ prompt: 'Translate.', llm }),
    passes: [200, /"body":"Bonjour"/, post('Hello')],
    refused: [400, /no text in UTF-8/, post(Buffer.from([0xff]))],
  },
  'ai-response-transformer': {
    config: ({ llm }) => ({ prompt: 'Translate.', llm }),
    isBehindKey: true,
    passes: [200, /Bonjour$/, withKey],
    refused: [401, /No API key/],
  },
  'basic-auth': {
    passes: [200, /"x-credential-identifier":"bob"/, { headers: ['Authorization', basic('bob', 'secret')] }],
    refused: [401, /www-authenticate: Basic realm="service"/],
  },
  'bot-detection': {
    passes: [200, /"user-agent":"curl"/, { headers: ['User-Agent', 'curl'] }],
    refused: [403, /Forbidden/, { headers: ['User-Agent', 'Googlebot/2.1'] }],
  },
  'correlation-id': {
    config: { header_name: 'X-Id', echo_downstream: true },
    isBehindKey: true,
    passes: [200, /x-id: ([\w-]+#1)\n.*"x-id":"\1"/s, withKey],
    refused: [401, /x-id: [\w-]+#2\n/],
  },
  cors: {
    config: { origins: ['https://a.test', 'https://b.test'] },
    isBehindKey: true,
    passes: [
      ...([200, /access-control-allow-origin: https:\/\/b.test\n/] as const),
      { method: 'OPTIONS', headers: ['Origin', 'https://b.test', 'Access-Control-Request-Method', 'PUT'] },
    ],
    refused: [
      401,
      /access-control-allow-origin: https:\/\/b.test\n/,
      { headers: ['Origin', 'https://b.test'] },
    ],
  },
  datadog: observer(
    ({ udp }) => ({ ...udp, prefix: 'dd' }),
    [/^dd\.request\.count:1\|c\|#.*status:200/m, /^dd\.request\.count:1\|c\|#.*status:401/m],
  ),
  'file-log': observer(({ folder }) => ({ path: join(folder, 'file-log') }), records('file-log')),
  'forward-auth': {
    config: ({ judge }) => ({ uri: judge }),
    passes: [200, /./, { headers: ['Authorization', 'yes'] }],
    refused: [401, /not yet/],
  },
  'grpc-gateway': {
    config: () => ({ proto: join(root, 'test/support/plugins/library.proto') }),
    passes: [200, /"name":"dune"/, { target: '/books/dune' }],
    refused: [400, /no method for GET \/films/, { target: '/films' }],
  },
  'grpc-web': {
    passes: [
      ...([200, /hello.*grpc-status:0\r\n/s] as const),
      { target: '/test.Echo/one', ...post(grpcMessage, 'Content-Type', 'application/grpc-web') },
    ],
    refused: [400, /./, { target: '/test.Echo/one', ...post('{}', 'Content-Type', 'application/json') }],
  },
  'hmac-auth': {
    // The date is that of the start of all tests.
    config: { clock_skew: 100_000 },
    passes: [
      ...([200, /"x-credential-identifier":"bob"/] as const),
      { headers: Object.entries(signedByDate('bob', 'secret')).flat() },
    ],
    refused: [401, /www-authenticate: hmac\n/],
  },
  'http-log': observer(({ http }) => ({ http_endpoint: http }), records('http-log')),
  'ip-restriction': {
    config: { deny: ['10.0.0.1'] },
    passes: [200, /"url"/],
    refused: [403, /IP address not allowed: 10.0.0.1/, { headers: ['X-Forwarded-For', '10.0.0.1'] }],
  },
  jwt: {
    passes: [
      ...([200, /"x-credential-identifier":"bob"/] as const),
      { headers: ['Authorization', `Bearer ${signedToken({ iss: 'bob' }, 'secret')}`] },
    ],
    refused: [401, /www-authenticate: Bearer\n/],
  },
  'key-auth': {
    passes: [200, /"x-consumer-username":"bob"/, withKey],
    refused: [401, /www-authenticate: Key\n/],
  },
  'ldap-auth': {
    config: ({ directory }) => ({
      ldap_host: '127.0.0.1',
      ldap_port: directory,
      base_dn: 'dc=test',
      attribute: 'cn',
      header_type: 'basic',
    }),
    passes: [200, /"x-credential-identifier":"bob"/, { headers: ['Authorization', basic('bob', 'secret')] }],
    refused: [401, /www-authenticate: /, { headers: ['Authorization', basic('bob', 'other')] }],
  },
  canary: observer({ upstream_host: '127.0.0.1', percentage: 100 }),
  compression: observer({}),
  'limit-conn': observer({ conn: 10 }),
  loggly: observer(({ udp }) => ({ ...udp, key: 'k' }), records('loggly')),
  // These connections have no certificate, so the plugin leaves them to key-auth. mtls-auth.test.ts has the
  // others.
  'mtls-auth': observer({ ca_certificates: ['00000000-0000-4000-8000-000000000000'], anonymous: 'ann' }),
  oauth2: {
    config: { enable_client_credentials: true, global_credentials: true },
    passes: [200, /"x-credential-identifier":"app"/, { headers: ['Authorization', 'Bearer token'] }],
    refused: [401, /www-authenticate: Bearer/],
  },
  oidc: {
    config: ({ issuer }) => ({
      discovery: issuer,
      client_id: 'gateway',
      client_secret: 's',
      bearer_only: 'yes',
    }),
    passes: [200, /"x-access-token":"good"/, { headers: ['Authorization', 'Bearer good'] }],
    refused: [401, /www-authenticate: Bearer realm="kong"/],
  },
  'openid-connect': {
    config: ({ issuer }) => ({ issuer, client_id: 'gateway', timeout: 60_000 }),
    passes: [200, /"x-credential-identifier":"bob"/, { headers: ['Authorization', 'Bearer good'] }],
    refused: [302, /set-cookie: session_signin_/],
  },
  prometheus: observer({ status_code_metrics: true }, [
    /^requests .* 200 service/m,
    /^requests .* 401 kong/m,
  ]),
  'proxy-cache': {
    config: { strategy: 'memory' },
    isBehindKey: true,
    passes: [200, /x-cache-status: Miss\n/, withKey],
    refused: [401, /No API key/],
  },
  'rate-limiting': {
    config: { year: 1 },
    passes: [200, /x-ratelimit-remaining-year: 0\n/],
    refused: [429, /retry-after: \d+\n.*API rate limit exceeded/s],
  },
  'rate-limiting-advanced': {
    config: { limit: [1], window_size: [31_536_000] },
    passes: [200, /x-ratelimit-remaining-year: 0\n/],
    refused: [429, /retry-after: \d+\n.*API rate limit exceeded/s],
  },
  redirect: {
    config: { location: 'https://new.test/' },
    isBehindKey: true,
    passes: [301, /location: https:\/\/new.test\/\n/, withKey],
    refused: [401, /No API key/],
  },
  'request-size-limiting': {
    config: { allowed_payload_size: 5, size_unit: 'bytes' },
    passes: [200, /"body":"12345"/, post('12345')],
    refused: [413, /./, post('123456')],
  },
  'request-termination': {
    config: { trigger: 'x-stop' },
    passes: [200, /"url"/],
    refused: [503, /Service unavailable/, { headers: ['X-Stop', '1'] }],
  },
  'request-transformer': {
    config: { add: { headers: ['x-user:$(headers["x-consumer-username"])'] } },
    isBehindKey: true,
    passes: [200, /"x-user":"bob"/, withKey],
    refused: [401, /No API key/],
  },
  'response-ratelimiting': {
    config: { limits: { video: { year: 1 } } },
    passes: [200, /x-ratelimit-limit-video-year: 1\n/, { headers: ['X-Use', 'video=1'] }],
    refused: [429, /x-ratelimit-remaining-video-year: 0\n/, { headers: ['X-Use', 'video=1'] }],
  },
  'response-transformer': {
    config: { add: { headers: ['x-new:1'] } },
    isBehindKey: true,
    passes: [200, /x-new: 1\n/, withKey],
    refused: [401, /x-new: 1\n/],
  },
  session: {
    config: { secret: 's'.repeat(32) },
    isBehindKey: true,
    passes: [200, /set-cookie: session=/, withKey],
    refused: [401, /No API key/],
  },
  'pre-function': {
    config: { access: ['if kong.request.get_raw_body() ~= "a" then kong.response.exit(403, "no") end'] },
    passes: [200, /"body":"a"/, post('a')],
    refused: [403, /no$/, post('b')],
  },
  opentelemetry: observer(
    ({ http }) => ({ traces_endpoint: `${http}/v1/traces`, queue: { max_batch_size: 1 } }),
    [/http\.request\.method/],
  ),
  'post-function': {
    config: { body_filter: ['ngx.arg[1] = ngx.arg[1]:upper()'] },
    isBehindKey: true,
    passes: [200, /"METHOD":"GET"/, withKey],
    refused: [401, /NO API KEY/],
  },
  'oas-validation': validator(forLists['oas-validation']),
  'request-validator': validator(forLists['request-validator']),
  'standard-webhooks': {
    config: { secret_v1: 'secret', tolerance_second: 100_000 },
    passes: [200, /"body":"{}"/, post('{}', ...signedWebhook('{}'))],
    refused: [400, /Bad request/, post('{ }', ...signedWebhook('{}'))],
  },
  statsd: observer(
    ({ udp }) => ({ ...udp, prefix: 'sd' }),
    [/^sd\.service\.\S+\.status\.200:1\|c/m, /^sd\.service\.\S+\.status\.401:1\|c/m],
  ),
  syslog: observer({}, records('syslog')),
  'tcp-log': observer(({ tcp }) => tcp, records('tcp-log')),
  'udp-log': observer(({ udp }) => udp, records('udp-log')),
  zipkin: observer(
    ({ http }) => ({ http_endpoint: http, sample_ratio: 1 }),
    [200, 401].map((status) => new RegExp(`"http.host":"zipkin".*"http.status_code":"${status}"`)),
  ),
}

function signedWebhook(body: string): string[] {
  const time = String(Math.floor(Date.now() / 1000))
  const signature = createHmac('sha256', 'secret').update(`m1.${time}.${body}`).digest('base64')
  return ['Webhook-Id', 'm1', 'Webhook-Timestamp', time, 'Webhook-Signature', `v1,${signature}`]
}

/** Accepts binds with the password `secret`. */
function respondToBind(request: Buffer): Buffer {
  const code = request.includes('secret') ? 0 : 49
  const result = [element(0x0a, Buffer.from([code])), text(''), text('')]
  return element(0x30, integer(request[4] as number), element(0x61, ...result))
}

interface Connections {
  readonly gateway: TestGateway
  readonly session: ClientHttp2Session
}

type Send = (to: Connections, target: string, request: RawRequest) => Promise<RawResponse>
const protocols: Readonly<Record<string, Send>> = {
  'HTTP/1.1': ({ gateway }, ...request) => ask(gateway.port, ...request),
  'HTTP/1.1 with TLS': ({ gateway }, target, request) =>
    ask(gateway.tlsPort, target, { ...request, tls: {} }),
  'HTTP/2 with TLS': ({ session }, ...request) => readFullResponse(beginHttp2(session, ...request)),
}

for (const [title, send] of Object.entries(protocols))
  describe(`plugins for routes over ${title}`, () => {
    const path = process.env.PATH
    let gateway: TestGateway
    let session: ClientHttp2Session
    let upstream: Upstream
    /** Reports how much of a limit a response uses, as the request specifies. */
    let metered: Upstream
    let collector: Upstream
    let judge: Upstream
    let provider: MockProvider
    let issuer: ScriptedIssuer
    let grpc: GrpcServer
    let udp: UdpSink
    let folder: string
    let received: Buffer[]
    const servers: Server[] = []

    before(async () => {
      received = []
      upstream = await new Upstream().start()
      metered = await new Upstream().start()
      metered.answer = ({ headers }, response) =>
        response.setHeader('X-Kong-Limit', headers['x-use'] ?? '').end()
      collector = await new Upstream().start()
      judge = await new Upstream().start()
      judge.answer = ({ headers }, response) =>
        response.writeHead(headers.authorization ? 200 : 401).end('not yet')
      issuer = await new ScriptedIssuer().start()
      issuer.opaque = { good: { active: true, token_type: 'Bearer', sub: 'bob', aud: 'gateway' } }
      grpc = await new GrpcServer().start()
      udp = await new UdpSink().start()
      folder = await mkdtemp(join(tmpdir(), 'troop-plugins-'))
      await installLogger()
      provider = await new MockProvider().start()
      const at: Receivers = {
        llm: { route_type: 'llm/v1/chat', ...provider.fieldsFor('small') },
        http: collector.url,
        judge: judge.url,
        folder,
        udp: { host: '127.0.0.1', port: udp.port },
        tcp: { host: '127.0.0.1', port: await listen((bytes) => void received.push(bytes)) },
        issuer: issuer.url,
        directory: await listen((bytes, reply) => reply(respondToBind(bytes))),
      }
      gateway = await new TestGateway({ trustedIps: ['127.0.0.1'] }).start()
      session = openHttp2(gateway.tlsPort)
      addCredentials()
      for (const [name, { config = {}, isBehindKey, isForAllRoutes }] of Object.entries(cases)) {
        const place = { enabled: true, route: addRoute(name) }
        const complete = await route.complete(name, typeof config === 'function' ? config(at) : config)
        gateway.add('plugins', { ...place, ...(isForAllRoutes && { route: null }), name, config: complete })
        if (isBehindKey || name === 'acl')
          gateway.add('plugins', { ...place, name: 'key-auth', config: await route.complete('key-auth', {}) })
      }
    })
    after(async () => {
      process.env.PATH = path
      session?.destroy()
      await gateway?.stop()
      for (const server of servers.splice(0)) server.close()
      grpc?.stop()
      await provider?.stop()
      await Promise.all([upstream, metered, collector, judge, issuer, udp].map((server) => server?.stop()))
      await rm(folder, { recursive: true, force: true })
    })

    /** A fake of the program of that name, so that nothing reaches the syslog of this machine. */
    async function installLogger(): Promise<void> {
      const program = join(folder, 'logger')
      await writeFile(program, `#!/bin/sh\nexec /bin/cat >> '${folder}/syslog'\n`)
      await chmod(program, 0o755)
      process.env.PATH = folder
    }

    async function listen(hear: (bytes: Buffer, reply: (bytes: Buffer) => void) => void): Promise<number> {
      const server = createServer((socket) => {
        socket.on('error', () => {}).on('data', (bytes) => hear(bytes, (reply) => socket.write(reply)))
      }).listen(0, '127.0.0.1')
      servers.push(server)
      await once(server, 'listening')
      return (server.address() as AddressInfo).port
    }

    function addCredentials(): void {
      const [bob] = ['bob', 'ann'].map((username) => {
        const consumer = gateway.add('consumers', { username, custom_id: null }).id as string
        gateway.add('keyauth_credentials', { consumer, key: username })
        return { consumer }
      })
      gateway.add('acme_challenges', { host: 'acme', token: 't'.repeat(43), answer: 'proof' })
      gateway.add('acls', { ...bob, group: 'team' })
      gateway.add('basicauth_credentials', { ...bob, username: 'bob', password: cheapHash('secret') })
      gateway.add('hmacauth_credentials', { ...bob, username: 'bob', secret: 'secret' })
      gateway.add('jwt_secrets', { ...bob, key: 'bob', secret: 'secret', algorithm: 'HS256' })
      const credential = gateway.add('oauth2_credentials', { ...bob, client_id: 'app' }).id as string
      const created_at = Math.floor(Date.now() / 1000)
      const token = { access_token: 'token', token_type: 'bearer', expires_in: 0, created_at }
      gateway.add('oauth2_tokens', { ...token, credential, service: null })
    }

    /** Returns the id of a route for the host `name`. */
    function addRoute(name: string): string {
      const isGrpc = name.startsWith('grpc-')
      const { port } = isGrpc ? grpc : name === 'response-ratelimiting' ? metered : upstream
      const to = { host: '127.0.0.1', port, protocol: isGrpc ? 'grpc' : 'http' }
      return gateway.add('routes', { hosts: [name], service: gateway.add('services', to).id as string })
        .id as string
    }

    /** Everything that receivers got. */
    async function sent(): Promise<string> {
      const files = (await readdir(folder)).filter((name) => name.endsWith('log'))
      const texts = await Promise.all(files.map((name) => readFile(join(folder, name), 'utf8')))
      const bodies = collector.seen.map(({ body }) => body)
      const series = gateway.series.read(requestsTotal).map(({ labels }) => `requests ${labels.join(' ')}`)
      return [Buffer.concat(received), ...udp.all, ...bodies, ...texts, ...series].join('\n')
    }

    for (const [name, { passes, refused, sends = [] }] of Object.entries(cases))
      it(`${name} admits one request, and another request is rejected`, async () => {
        for (const [status, shown, { target = '/', headers = [], ...request } = {}] of [passes, refused]) {
          const response = await send({ gateway, session }, target, {
            ...request,
            headers: ['Host', name, ...headers],
          })
          const lines = Object.entries(response.headers).map(([header, value]) => `${header}: ${value}\n`)
          const all = `${lines.join('')}\n${response.body}`
          expect(response.status, all).equal(status)
          expect(all).match(shown)
        }
        for (const line of sends) await until(async () => line.test(await sent()))
      })
  })

describe('the test cases of plugins for routes', () => {
  it('cover all plugins', () => {
    expect(Object.keys(cases)).have.members(gatewayPlugins.map(({ name }) => name))
  })

  it("have the statuses of Kong's first successful and first rejected response", function () {
    const file = requireContract(this, 'v3/recordings/plugins.jsonl')
    const recorded = readFileSync(file, 'utf8')
      .split('\n')
      .filter(Boolean)
      .map((line): { name: string; kind: string; status: number } => JSON.parse(line))
    const isRecorded = (plugin: string) => recorded.some(({ name }) => name.startsWith(`${plugin}: `))
    const ofPlugins = Object.entries(cases).filter(
      ([name, { isBehindKey }]) => !isBehindKey && isRecorded(name),
    )
    expect(ofPlugins).length.above(10)
    for (const [plugin, { passes, refused }] of ofPlugins) {
      const all = recorded.filter(({ name, kind }) => kind === 'proxy' && name.startsWith(`${plugin}: `))
      const first = [all.find(({ status }) => status < 400), all.find(({ status }) => status >= 400)]
      expect([passes[0], refused[0]], plugin).deep.equal(first.map((response) => response?.status))
    }
  })
})
