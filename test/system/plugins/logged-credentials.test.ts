// Plants a credential of each kind in each place of a request, and searches all that a real node logs.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { adminClientOf, filesOf } from '../../support/admin/users.ts'
import { testDatabase } from '../../support/datastore/postgres.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { ScriptedIssuer } from '../../support/plugins/scripted-issuer.ts'
import { signedToken } from '../../support/plugins/token.ts'
import { ask } from '../../support/proxy/raw-http.ts'
import { until } from '../../support/wait.ts'

interface Kind {
  readonly plugins: Record<string, JsonObject>
  /** The header or parameter of the credential. */
  readonly name: string
  readonly value: string
  /** The authentication scheme in a header. */
  readonly scheme?: string
}

interface Planted {
  /** Follows the route's path. */
  readonly rest?: string
  readonly headers?: readonly string[]
  readonly body?: string
}

const inUrl = ({ name, value }: Kind) => `${name}=${encodeURIComponent(value)}`

const places: Record<string, (kind: Kind) => Planted> = {
  header: ({ name, scheme = '', value }) => ({ headers: [name, scheme + value] }),
  'header in capitals': ({ name, value }) => ({ headers: [name.toUpperCase().replaceAll('-', '_'), value] }),
  'repeated header': ({ name, value }) => ({ headers: [name, value, name, value] }),
  'Proxy-Authorization': ({ scheme = '', value }) => ({ headers: ['Proxy-Authorization', scheme + value] }),
  cookie: ({ name, value }) => ({ headers: ['Cookie', `theme=dark; ${name}=${value}`] }),
  query: (kind) => ({ rest: `?a=1&${inUrl(kind)}&b=2` }),
  'encoded name': (kind) => ({ rest: `?%${kind.name.charCodeAt(0).toString(16)}${inUrl(kind).slice(1)}` }),
  'query without its ?': (kind) => ({ rest: `/a&${inUrl(kind)}` }),
  'path parameter': (kind) => ({ rest: `/a;${inUrl(kind)}/b` }),
  fragment: (kind) => ({ rest: `#${inUrl(kind)}` }),
  'URL in the query': (kind) => ({ rest: `?next=${encodeURIComponent(`/a?${inUrl(kind)}`)}` }),
  Referer: (kind) => ({ headers: ['Referer', `https://shop.test/?${inUrl(kind)}`] }),
  'login in Referer': ({ value }) => ({ headers: ['Referer', `https://a:${value}@shop.test/`] }),
  'X-Original-URI': (kind) => ({ headers: ['X-Original-URI', `/?${inUrl(kind)}`] }),
  form: (kind) => ({ headers: ['Content-Type', 'application/x-www-form-urlencoded'], body: inUrl(kind) }),
}

const serviceKeys = { header: 'planted-service-header', query: 'planted-service-query' }
const serviceCookie = 'planted-service-cookie'

describe('the logs and traces of a node with default settings', () => {
  const resources = new AsyncDisposableStack()
  /** All text that has left the node, by its destination. */
  const outputs: Record<string, string> = {}
  const secrets = [...Object.values(serviceKeys), serviceCookie]
  const statuses = new Map<string, Set<number>>()
  let directory: string
  let sent = 0

  const collect = (name: string) => (chunk: Buffer | string) => {
    outputs[name] = (outputs[name] ?? '') + chunk.toString()
  }

  async function httpServer(answer: Upstream['answer']): Promise<Upstream> {
    const server = resources.adopt(await new Upstream().start(), (made) => made.stop())
    server.answer = answer
    return server
  }

  async function httpReceiver(name: string): Promise<string> {
    const { url } = await httpServer((request, response) => {
      request.on('data', collect(name)).on('end', () => response.end())
    })
    return `${url}/v1/traces`
  }

  async function udpReceiver(name: string): Promise<JsonObject> {
    const socket = resources.use(createSocket('udp4').on('message', collect(name)))
    await once(socket.bind(0, '127.0.0.1'), 'listening')
    return { host: '127.0.0.1', port: socket.address().port }
  }

  async function loggers(): Promise<Record<string, JsonObject>> {
    const tcp = resources.use(createServer((socket) => socket.on('data', collect('tcp-log'))))
    await once(tcp.listen(0, '127.0.0.1'), 'listening')
    return {
      'file-log': { path: join(directory, 'file-log') },
      'http-log': { http_endpoint: await httpReceiver('http-log') },
      'tcp-log': { host: '127.0.0.1', port: (tcp.address() as AddressInfo).port },
      'udp-log': await udpReceiver('udp-log'),
      loggly: { ...(await udpReceiver('loggly')), key: 'token' },
      statsd: await udpReceiver('statsd'),
      datadog: await udpReceiver('datadog'),
      syslog: {},
      prometheus: {},
      opentelemetry: { traces_endpoint: await httpReceiver('opentelemetry') },
      zipkin: { http_endpoint: await httpReceiver('zipkin') },
    }
  }

  function kindsOf(issuer: ScriptedIssuer, approver: Upstream): Record<string, Kind> {
    const key = 'planted-key'
    const jwt = signedToken({ iss: 'ann' }, 'secret')
    const basic = { name: 'Authorization', scheme: 'Basic ', value: btoa('ann:planted-password') }
    const bearer = { name: 'Authorization', scheme: 'Bearer ', value: issuer.sign() }
    const keyAuth = (config: JsonObject) => ({ 'key-auth': { hide_credentials: false, ...config } })
    const openid = { issuer: issuer.url, auth_methods: ['bearer'], audience_required: ['gateway'] }
    const transformer = {
      add: { headers: [`X-Backend:${serviceKeys.header}`], querystring: [`appid:${serviceKeys.query}`] },
      append: { headers: ['X-Copy:$(headers.apikey)'] },
      rename: { querystring: ['apikey:caller'] },
    }
    const names = { header_names: ['X-Ticket'], uri_param_names: ['X-Ticket'], cookie_names: ['X-Ticket'] }
    return {
      key: { plugins: keyAuth({}), name: 'apikey', value: key },
      'hidden-key': { plugins: keyAuth({ hide_credentials: true }), name: 'apikey', value: key },
      'named-key': { plugins: keyAuth({ key_names: ['foo'], key_in_body: true }), name: 'foo', value: key },
      'wrong-key': { plugins: keyAuth({}), name: 'apikey', value: 'planted-wrong-key' },
      'copied-key': {
        plugins: { ...keyAuth({}), 'request-transformer': transformer },
        name: 'apikey',
        value: key,
      },
      session: { plugins: { ...keyAuth({}), session: {} }, name: 'apikey', value: key },
      jwt: { plugins: { jwt: {} }, name: 'jwt', value: jwt },
      'named-jwt': { plugins: { jwt: names }, name: 'X-Ticket', scheme: 'Bearer ', value: jwt },
      basic: { plugins: { 'basic-auth': { hide_credentials: false } }, ...basic },
      hmac: { plugins: { 'hmac-auth': { hide_credentials: false } }, ...basic, scheme: 'hmac signature=' },
      oauth2: {
        plugins: {
          oauth2: { enable_client_credentials: true, auth_header_name: 'X-Grant', hide_credentials: false },
        },
        name: 'X-Grant',
        scheme: 'Bearer ',
        value: 'planted-grant',
      },
      openid: {
        plugins: { 'openid-connect': { ...openid, upstream_access_token_header: 'X-Proof' } },
        ...bearer,
      },
      forward: {
        plugins: { 'forward-auth': { uri: approver.url, request_headers: ['X-Badge', 'Accept'] } },
        name: 'X-Badge',
        value: 'planted-badge',
      },
      'service-token': { plugins: {}, name: 'X-Auth-Token', value: 'planted-token' },
      'service-password': { plugins: {}, name: 'password', value: 'planted-password' },
    }
  }

  before(async function () {
    this.timeout(240_000)
    directory = await mkdtemp(join(tmpdir(), 'troop-logged-'))
    resources.defer(() => rm(directory, { recursive: true }))
    await writeFile(join(directory, 'logger'), `#!/bin/sh\nexec cat >> ${directory}/syslog\n`, {
      mode: 0o755,
    })
    const issuer = resources.adopt(await new ScriptedIssuer().start(), (made) => made.stop())
    const kinds = kindsOf(issuer, await httpServer(undefined))
    const healthy = await httpServer(({ url = '' }, response) => {
      const links = {
        Location: url,
        'Content-Location': `/in?next=${encodeURIComponent(url)}`,
        Link: `<${url}>`,
      }
      response.writeHead(200, { ...links, 'Set-Cookie': `id=${serviceCookie}; Path=/` }).end()
    })
    const failing = await httpServer(({ socket }) => socket.destroy())
    const listOf = (plugins: Kind['plugins']) =>
      Object.entries(plugins).map(([name, config]) => ({ name, config }))
    const services = Object.entries({ healthy, failing }).map(([service, { url }]) => ({
      name: service,
      url,
      retries: 0,
      routes: Object.entries(kinds).map(([kind, { plugins }]) => ({
        name: `${service}-${kind}`,
        paths: [`/${service}/${kind}/`],
        plugins: listOf(plugins),
      })),
    }))
    const ann = {
      username: 'ann',
      keyauth_credentials: [{ key: 'planted-key' }],
      basicauth_credentials: [{ username: 'ann', password: 'planted-password' }],
      jwt_secrets: [{ key: 'ann', secret: 'secret' }],
    }
    const file = filesOf({ services, consumers: [ann], plugins: listOf(await loggers()) })

    const database = resources.adopt(await testDatabase(), (made) => made.drop())
    const settings = {
      workers: 1,
      log_level: 'debug',
      log_output: join(directory, 'node log'),
      access_log_format: 'json',
      proxy: { access_log: join(directory, 'access log') },
    }
    const env = { PATH: `${directory}:${process.env.PATH}` }
    const node = resources.adopt(await NodeProcess.prepare(database, settings, { env }), (made) =>
      made.remove(),
    )
    await node.launch()
    const admin = adminClientOf(node, '')
    const applied = await admin('POST /config/apply', file)
    expect(applied.body.outcome, applied.text).equal('saved')
    const tail = await fetch(`${node.gatewayAdmin}/cluster/requests`, {
      headers: { accept: 'text/event-stream' },
    })
    void tail.body
      ?.pipeTo(new WritableStream({ write: (bytes) => collect('tail')(Buffer.from(bytes)) }))
      .catch(() => {})

    // Requests without a route come first, so that no plugin has run before.
    for (const service of ['unrouted', 'healthy', 'failing'])
      for (const [name, kind] of Object.entries(kinds)) {
        secrets.push(kind.value.slice(-24).replace(/=+$/, ''))
        const seen = new Set<number>()
        statuses.set(`${service} ${name}`, seen)
        for (const plant of Object.values(places)) {
          const { rest = '', headers = [], body } = plant(kind)
          const response = await ask(Number(new URL(node.proxy).port), `/${service}/${name}/x${rest}`, {
            headers: ['Host', 'test', 'b3', '1', 'Accept', 'text/plain', ...headers],
            ...(body && { method: 'POST', body }),
          })
          sent++
          seen.add(response.status)
          if (response.status >= 400) collect('errors')(response.body)
          for (const cookie of response.headers['set-cookie'] ?? [])
            secrets.push(cookie.split(/[=;]/)[1] as string)
        }
        collect('failures')((await admin('GET /cluster/refusals')).text)
      }
    collect('metrics')((await admin('GET /metrics')).text)
    node.signal('SIGQUIT')
    expect(await node.ended()).equal(0)
    const read = (name: string) => readFile(join(directory, name), 'utf8')
    await until(async () => (await read('syslog')).includes('/failing/service-password/'))
    for (const name of ['file-log', 'syslog', 'access log', 'node log']) collect(name)(await read(name))
    collect('node log')(node.output)
  })

  after(() => resources.disposeAsync())

  it('cover accepted, rejected, failed and unrouted requests', () => {
    for (const kind of ['key', 'named-key', 'copied-key', 'session', 'jwt', 'named-jwt', 'basic', 'openid']) {
      expect([...(statuses.get(`healthy ${kind}`) ?? [])], kind).include.members([200, 401])
      expect([...(statuses.get(`failing ${kind}`) ?? [])], kind).include(502)
      expect([...(statuses.get(`unrouted ${kind}`) ?? [])], kind).include(404)
    }
    expect(outputs['access log']?.trim().split('\n')).length(sent)
    for (const name of [
      'http-log',
      'tcp-log',
      'udp-log',
      'loggly',
      'file-log',
      'zipkin',
      'opentelemetry',
      'tail',
    ])
      expect(outputs[name], name).include('/healthy/key/')
    for (const name of ['failures', 'node log']) expect(outputs[name], name).include('/failing/key/')
    for (const name of ['statsd', 'datadog']) expect(outputs[name], name).include('healthy')
  })

  it('contain no credential', () => {
    const leaks = Object.entries(outputs).flatMap(([name, text]) =>
      [...new Set(secrets)].flatMap((secret) => {
        const at = text.indexOf(secret)
        return at < 0 ? [] : `${name}: ${text.slice(Math.max(0, at - 100), at + secret.length)}`
      }),
    )
    expect(leaks.join('\n')).equal('')
  })

  it('keep the names of cookies, and all that is no secret', () => {
    expect(outputs['file-log'])
      .include('"cookie":"theme=REDACTED; apikey=REDACTED"')
      .and.include('"set-cookie":"id=REDACTED; Path=/"')
      .and.include('"querystring":{"a":"1","foo":"REDACTED","b":"2"}')
      .and.not.include('"accept":"REDACTED"')
  })

  it("are in files that only the node's user and group can read", async () => {
    for (const name of ['file-log', 'access log', 'node log'])
      expect((await stat(join(directory, name))).mode & 0o137, name).equal(0)
  })
})
