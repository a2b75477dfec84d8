// Each kind of TLS connection that a node opens, with only the required fields, against a server whose
// certificate is trusted but is for another name.
import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createSecureContext, TLSSocket } from 'node:tls'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { element, elementsOf, partAt, sequence, tags, text } from '../../../src/base/net/der.ts'
import type { RowProblem } from '../../../src/reports/row-problem.ts'
import { ForwardProxy } from '../../support/network/forward-proxy.ts'
import { type Issued, isAuthority, OpensslIssuer } from '../../support/network/issuing.ts'
import { PostgresFront } from '../../support/network/postgres-front.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { type NodeProcess, patientPostgres } from '../../support/node/node-process.ts'
import { isolateAws, lambdaAt } from '../../support/plugins/aws-environment.ts'
import { ask } from '../../support/proxy/raw-http.ts'
import { readSources, withoutComments } from '../../support/sources.ts'
import { eventually, nextEvent, until } from '../../support/wait.ts'

const host = '127.0.0.1'

/** A TLS server that records what it can decrypt. */
class Impostor {
  received = ''
  closed = 0
  pair: Issued
  /** True confirms LDAP's StartTLS before the handshake. */
  startsPlain = false
  readonly #sockets = new Set<Socket>()
  readonly #server = createServer((socket) => {
    this.#sockets.add(socket.on('error', () => {}))
    if (!this.startsPlain) return this.#encrypt(socket)
    socket.once('data', (bytes: Buffer) => {
      const result = element(0x78, element(tags.enumerated, Buffer.of(0)), text(''), text(''))
      for (const message of elementsOf(bytes)) socket.write(sequence(partAt(message, 0).bytes, result))
      this.#encrypt(socket)
    })
  })

  constructor(pair: Issued) {
    this.pair = pair
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  async start(): Promise<this> {
    await nextEvent(this.#server.listen(0, host), 'listening')
    return this
  }

  stop(): void {
    for (const socket of this.#sockets) socket.destroy()
    this.#server.close()
  }

  #encrypt(plain: Socket): void {
    const secureContext = createSecureContext({ cert: this.pair.cert, key: this.pair.key })
    const socket = new TLSSocket(plain, { isServer: true, secureContext, ALPNProtocols: ['h2', 'http/1.1'] })
    socket.on('error', () => socket.destroy()).on('close', () => this.closed++)
    socket.on('data', (bytes) => {
      this.received += bytes
      socket.destroy()
    })
  }
}

describe('outbound TLS with default settings @slow', () => {
  const resources = new AsyncDisposableStack()
  let issuing: OpensslIssuer
  let authority: Issued
  let otherName: Issued
  let authorityFile: string
  let group: NodeGroup
  let node: NodeProcess
  let server: Impostor

  before(async () => {
    issuing = resources.adopt(new OpensslIssuer(), (made) => made.stop())
    authority = issuing.authority('trusted')
    otherName = issuing.issue('/CN=other.example', {
      by: authority,
      extensions: ['subjectAltName=DNS:other.example'],
    })
    authorityFile = join(resources.use(await mkdtempDisposable(join(tmpdir(), 'troop-'))).path, 'ca.pem')
    await writeFile(authorityFile, authority.cert)
    group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    resources.defer(isolateAws(group.upstream.url))
    node = await group.start({
      proxy: { upstream_certificate_authority: authorityFile },
      stream_listen: `${host}:0`,
      lua: { modules: ['resty.http', 'resty.redis', 'ssl.https'] },
    })
  })
  after(() => resources.disposeAsync())
  beforeEach(async () => {
    server = resources.adopt(await new Impostor(otherName).start(), (made) => made.stop())
  })

  const url = () => `https://${host}:${server.port}/`
  const ownPath = () => `/${server.port}`

  async function write(path: string, body: JsonObject, method = 'POST'): Promise<JsonObject> {
    const response = await node.askGateway(method, path, body)
    expect(response.status, response.text).to.be.within(200, 201)
    return response.body
  }

  async function addRoute(
    serviceUrl: string,
    route: JsonObject = { paths: [ownPath()] },
  ): Promise<JsonObject> {
    const { id } = await write('/services', { url: serviceUrl, retries: 0 })
    return write(`/services/${id}/routes`, route)
  }

  async function addPlugin(name: string, config: JsonObject): Promise<void> {
    await write(`/routes/${(await addRoute(group.upstream.url)).id}/plugins`, { name, config })
  }

  async function call(authorization = `ldap ${btoa('ann:hush')}`): Promise<void> {
    const body = JSON.stringify({ messages: [{ role: 'user', content: 'Hello' }] })
    await node.call(ownPath(), { method: 'POST', body, headers: { authorization } })
  }

  const throughService = (protocol: string) => async () => {
    await addRoute(`${protocol}://${host}:${server.port}`)
    await call()
  }
  const throughPlugin = (name: string, config: () => JsonObject) => async () => {
    await addPlugin(name, config())
    await call()
  }
  const throughLua = (code: () => string) => throughPlugin('pre-function', () => ({ access: [code()] }))
  const throughApi = (name: string, config: () => JsonObject) => async () => {
    const api = { name: `api${server.port}`, request_path: ownPath(), upstream_url: group.upstream.url }
    await node.ask('POST', '/apis', api)
    const { status, text } = await node.ask('POST', `/apis/${api.name}/plugins`, { name, config: config() })
    expect(status, text).to.equal(201)
    await call()
  }
  const throughProbe = (type: string) => async () => {
    const active = { type, healthy: { interval: 0.2 }, unhealthy: { interval: 0.2 } }
    const { id } = await write('/upstreams', { name: `pool${server.port}`, healthchecks: { active } })
    await write(`/upstreams/${id}/targets`, { target: `${host}:${server.port}` })
    await until(() => server.closed > 0)
    await node.askGateway('DELETE', `/upstreams/${id}`)
  }

  const redis = () => ({ host, port: server.port, ssl: true, password: 'hush' })
  const ldap = () => ({ ldap_host: host, ldap_port: server.port, base_dn: 'dc=a', attribute: 'uid' })
  const upgrading = () => {
    server.startsPlain = true
    return { ...ldap(), start_tls: true }
  }
  const llm = () => ({
    route_type: 'llm/v1/chat',
    auth: { header_name: 'Authorization', header_value: 'Bearer hush' },
    model: { provider: 'openai', name: 'small', options: { upstream_url: url() } },
  })

  /** By the source file that opens the connection, or that decides whether it is verified. */
  const clients: Record<string, Record<string, () => Promise<void>>> = {
    'proxy/outbound/endpoint.ts': {
      'an HTTPS service': throughService('https'),
      'a gRPC service': throughService('grpcs'),
      async 'a TLS service'() {
        const port = Number(node.listeners.stream_listen?.split(':')[1])
        await addRoute(`tls://${host}:${server.port}`, { protocols: ['tcp'], destinations: [{ port }] })
        resources
          .adopt(
            connect(port, host).on('error', () => {}),
            (socket) => void socket.destroy(),
          )
          .write('hush')
      },
    },
    'proxy/outbound/upstream-tls-context.ts': { 'ai-proxy': throughPlugin('ai-proxy', llm) },
    'proxy/balancing/probe.ts': {
      'an HTTPS probe': throughProbe('https'),
      'a gRPC probe': throughProbe('grpcs'),
    },
    'plugins/kit/http/http-transport.ts': {
      'forward-auth': throughPlugin('forward-auth', () => ({ uri: url() })),
    },
    'plugins/kit/http/http-client.ts': {
      'aws-lambda': throughPlugin('aws-lambda', () => ({ ...lambdaAt(server.port), disable_https: false })),
      STS: throughPlugin('aws-lambda', () => ({
        ...lambdaAt(group.upstream.port),
        aws_assume_role_arn: 'role',
        aws_sts_endpoint_url: url(),
      })),
      async acme() {
        const config = { account_email: 'a@shop.example', tos_accepted: true, domains: ['shop.example'] }
        const { id } = await write('/plugins', { name: 'acme', config: { ...config, api_uri: url() } })
        await until(() => server.closed > 0)
        await node.askGateway('DELETE', `/plugins/${id}`)
      },
    },
    'plugins/kit/http/outgoing-proxy.ts': {
      async 'a tunnel through a proxy'() {
        const proxy = resources.adopt(await new ForwardProxy().start(), (made) => made.stop())
        await addPlugin('aws-lambda', {
          ...lambdaAt(server.port),
          disable_https: false,
          proxy_url: proxy.url,
        })
        await call()
      },
    },
    'plugins/kit/ai/body-rewriter.ts': Object.fromEntries(
      ['ai-request-transformer', 'ai-response-transformer'].map((name) => [
        name,
        throughPlugin(name, () => ({ prompt: 'Shorten it.', llm: llm() })),
      ]),
    ),
    'plugins/kit/limits/redis-client.ts': {
      'rate-limiting': throughPlugin('rate-limiting', () => ({ minute: 5, policy: 'redis', redis: redis() })),
      'response-ratelimiting': throughPlugin('response-ratelimiting', () => ({
        limits: { calls: { minute: 5 } },
        policy: 'redis',
        redis: redis(),
      })),
      'rate-limiting-advanced': throughPlugin('rate-limiting-advanced', () => ({
        limit: [5],
        window_size: [60],
        strategy: 'redis',
        redis: redis(),
      })),
      'ai-budget': throughPlugin('ai-budget', () => ({ day: 1000, policy: 'redis', redis: redis() })),
      'resty.redis': throughLua(
        () =>
          `require("resty.redis"):new():connect("${host}", ${server.port}, { ssl = true, password = "hush" })`,
      ),
    },
    'plugins/kit/logging/receiver-tls.ts': {
      'http-log': throughPlugin('http-log', () => ({ http_endpoint: url() })),
      "Kong 0.8's http-log": throughApi('http-log', () => ({ http_endpoint: url() })),
      opentelemetry: throughPlugin('opentelemetry', () => ({ traces_endpoint: url() })),
      zipkin: throughPlugin('zipkin', () => ({ http_endpoint: url(), sample_ratio: 1 })),
    },
    'plugins/kit/logging/tcp-sender.ts': {
      'tcp-log': throughPlugin('tcp-log', () => ({ host, port: server.port, tls: true })),
    },
    'plugins/kit/openid/issuers.ts': {
      'openid-connect': throughPlugin('openid-connect', () => ({
        issuer: url(),
        client_id: ['a'],
        client_secret: ['hush'],
      })),
    },
    'plugins/lua/modules/resty-http.ts': {
      'resty.http': throughLua(() => `require("resty.http").new():request_uri("${url()}")`),
      "resty.http's ssl_handshake": throughLua(
        () => `local client = require("resty.http").new()
          client:connect("${host}", ${server.port})
          client:ssl_handshake()
          client:request({ path = "/" })`,
      ),
      'ssl.https': throughLua(() => `require("ssl.https").request("${url()}")`),
    },
    'plugins/shipped/azure-functions/invoker.ts': {
      'azure-functions': throughPlugin('azure-functions', () => ({
        appname: '127',
        hostdomain: `0.0.1:${server.port}`,
        functionname: 'orders',
      })),
    },
    'plugins/shipped/ldap-auth/directory-connection.ts': {
      ldaps: throughPlugin('ldap-auth', () => ({ ...ldap(), ldaps: true })),
      StartTLS: throughPlugin('ldap-auth', upgrading),
      "Kong 0.8's ldap-auth": throughApi('ldap-auth', upgrading),
    },
    'plugins/shipped/mtls-auth/revocations.ts': {
      async 'a revocation list'() {
        const { id } = await write('/ca_certificates', { cert: authority.cert })
        const route = await addRoute(group.upstream.url)
        await write(`/routes/${route.id}/plugins`, {
          name: 'mtls-auth',
          config: { ca_certificates: [id ?? null] },
        })
        const extensions = [`crlDistributionPoints=URI:${url()}`]
        const { cert, key } = issuing.issue('/CN=ann', { by: authority, extensions })
        await ask(node.tlsPort, ownPath(), { tls: { cert, key, rejectUnauthorized: false } })
      },
    },
  }

  /** Their cases are in test/system/everyday/guards.test.ts, or below for Postgres. */
  const others = [
    'cluster/transport/tls.ts',
    'datastore/postgres/connection-target.ts',
    'datastore/postgres/destination.ts',
    'hybrid/tls/link-dialer.ts',
    'node/host/datastore.ts',
  ]
  const servers = ['hybrid/tls/link-server.ts', 'proxy/inbound/tls-server.ts']

  async function problemsAbout(port: number): Promise<string[]> {
    const problems: RowProblem[] = (await node.askGateway('GET', '/cluster/problems')).body.data
    return problems
      .map(({ reason }) => reason)
      .filter((reason) => reason.includes(`certificate of ${host}:${port} `))
  }

  it('has a case for each source file that opens or configures a connection', () => {
    const usesTls =
      /\{[^}]*\bconnect\b[^}]*\} from 'node:tls'|\btls\.connect\(|import https\b|pg\.Connection\(|rejectUnauthorized|skipsVerification:/
    const paths = readSources('src')
      .filter((source) => usesTls.test(withoutComments(source.text)))
      .map(({ path }) => path.replace('src/', ''))
    expect(paths).to.have.members([...Object.keys(clients), ...others, ...servers])
  })

  for (const [name, use] of Object.values(clients).flatMap(Object.entries<() => Promise<void>>))
    it(`sends nothing with ${name}, and reports the certificate`, async () => {
      await use()
      await until(() => server.closed > 0)
      expect(server.received).to.equal('')
      await eventually(async () =>
        expect((await problemsAbout(server.port)).join()).to.match(/; set .* to a name in the certificate$/),
      )
    })

  it('reports the setting for an unknown CA, until the server has a trusted certificate', async () => {
    const extensions = [`subjectAltName=IP:${host}`]
    server.pair = issuing.issue('/CN=own', { extensions: [isAuthority, ...extensions] })
    await throughPlugin('forward-auth', () => ({ uri: url() }))()
    await eventually(async () =>
      expect((await problemsAbout(server.port)).join()).to.include(
        'self-signed certificate; to trust it, add its CA to proxy.upstream_certificate_authority',
      ),
    )
    server.pair = issuing.issue('/CN=signed', { by: authority, extensions })
    await call()
    expect(server.received).to.include('GET /')
    await eventually(async () => expect(await problemsAbout(server.port)).to.deep.equal([]))
  })

  it('keeps verification off in a row that turns it off, through a later write', async () => {
    const config = { ...ldap(), ldaps: true, verify_ldap_host: false }
    const { id } = await write(`/routes/${(await addRoute(group.upstream.url)).id}/plugins`, {
      name: 'ldap-auth',
      config,
    })
    await write(`/plugins/${id}`, { config: { cache_ttl: 1 } }, 'PATCH')
    await call()
    expect(server.received).to.include('hush')
  })

  describe('to Postgres', () => {
    let front: PostgresFront
    beforeEach(async () => {
      front = resources.adopt(await new PostgresFront(group.database).start(), (made) => made.stop())
      front.offer(otherName)
    })

    function startWith(own: JsonObject, env = {}): Promise<NodeProcess> {
      const { user, password, database } = group.database
      const postgres = { host, port: front.port, user, password, database, ...patientPostgres, ...own }
      return group.start({ postgres, kong_env: 'KONG_PG_SSL' in env }, { env })
    }

    it('rejects the certificate with KONG_PG_SSL=on', async () => {
      const env = { KONG_PG_SSL: 'on', KONG_PG_HOST: host, KONG_LUA_SSL_TRUSTED_CERTIFICATE: authorityFile }
      const outcome = await startWith({}, env).then(() => 'started', String)
      expect(outcome).to.include('set postgres.host to a name in the certificate')
    })

    it('encrypts with postgres.host if the server offers TLS, unless that is disabled', async () => {
      await (await startWith({})).remove()
      expect([front.encrypted > 0, front.plain]).to.deep.equal([true, 0])
      front.encrypted = 0
      await (await startWith({ ssl: { enabled: false } })).remove()
      expect([front.encrypted, front.plain > 0]).to.deep.equal([0, true])
    })
  })
})
