import { once } from 'node:events'
import https from 'node:https'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import type { Row } from '../../../src/base/json.ts'
import { record, text } from '../../../src/model/fields.ts'
import { workspace } from '../../../src/model/logged-row.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import { defineShippedPlugin } from '../../../src/plugins/api/shipped.ts'
import { recorderName } from '../../../src/testing/in-process-proxy.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import {
  certificate,
  chain,
  chainKey,
  rootCertificate,
  sitesCertificate,
  sitesCertificateKey,
} from '../../support/network/certificate.ts'
import { TestGateway, type TestGatewayOptions } from '../../support/proxy/gateway.ts'
import { ask, connectTls, exchange, type RawRequest, type RawResponse } from '../../support/proxy/raw-http.ts'
import { routeId } from '../../support/proxy/routing.ts'

const idPattern = /^[0-9a-f]{32}$/

/** Adds a header to responses. */
const marking = definePlugin({
  name: 'marking',
  config: { header: { type: 'string', required: true } },
  phases: { headers: (response, { header }) => response.headers.set(header, '1') },
})

const callerId = '00000000-0000-4000-8000-000000000001'

const knownCaller = definePlugin({
  name: 'known-caller',
  priority: 2000,
  phases: {
    access(request) {
      request.consumer = { id: callerId }
      return undefined
    },
  },
})

const mark = definePlugin({
  name: 'mark',
  priority: 10,
  phases: {
    access(request, { text }) {
      request.headers.set('X-Mark', String(text))
      return undefined
    },
  },
})

/** Sends secrets to the service. */
const secretive = defineShippedPlugin({
  name: 'secretive',
  needsReference: () => false,
  schema: {
    fields: {
      config: record({
        key: text({ referenceable: true, len_max: 6 }),
        label: text(),
        more: record({ headers: { type: 'map', keys: text(), values: text({ referenceable: true }) } }),
      }),
    },
  },
  open: () => ({
    access({ headers }, { key, label, more }) {
      headers.set('X-Secrets', JSON.stringify([key, label, (more as Row).headers]))
      return undefined
    },
  }),
})

describe('requests through routes and services', () => {
  let gateway: TestGateway
  let upstream: Upstream
  let service: Row

  beforeEach(async () => {
    upstream = new Upstream()
    await upstream.start()
    gateway = await new TestGateway({ plugins: [marking, knownCaller, mark, secretive] }).start()
    service = gateway.add('services', serviceOf(upstream, { name: 'shop', path: '/s' }))
  })

  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  function serviceOf({ url }: Upstream, row: Row): Row {
    return { host: '127.0.0.1', port: Number(new URL(url).port), ...row }
  }

  function get(target: string, headers: readonly string[] = [], more: RawRequest = {}): Promise<RawResponse> {
    return ask(gateway.port, target, { headers: ['Host', 'Shop.test:8000', ...headers], ...more })
  }

  it('sends Content-Length: 0 with a POST that has no body', async () => {
    gateway.add('routes', { paths: ['/r'], service: service.id as string })
    const text = await exchange(gateway.port, 'POST /r HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n')
    expect(text).include('"content-length":"0"')
  })

  it('forwards path, host and headers as Kong 3 does', async () => {
    gateway.add('routes', { paths: ['/r'], service: service.id as string })
    const response = await get('/r/x%20y?a=1', ['Via', '1.0 old', 'X-Mine', '1'])
    expect(response.status).equal(200)
    const { method, url, headers } = JSON.parse(response.body)
    expect([method, url]).deep.equal(['GET', '/s/x%20y?a=1'])
    expect(headers).deep.include({
      host: new URL(upstream.url).host,
      'x-mine': '1',
      'x-real-ip': '127.0.0.1',
      'x-forwarded-for': '127.0.0.1',
      'x-forwarded-proto': 'http',
      'x-forwarded-host': 'shop.test',
      'x-forwarded-port': String(gateway.port),
      'x-forwarded-path': '/r/x%20y',
      'x-forwarded-prefix': '/r',
      via: '1.0 old, 1.1 troop/1.2.3',
    })
    expect(headers['x-kong-request-id']).match(idPattern).equal(response.headers['x-kong-request-id'])
    expect(response.headers).deep.include({ via: '1.1 troop/1.2.3' })
    expect(response.headers['x-kong-upstream-latency']).match(/^\d+$/)
    expect(response.headers['x-kong-proxy-latency']).match(/^\d+$/)
  })

  describe('with custom settings', () => {
    let own: TestGateway
    afterEach(() => own.stop())

    async function start(options: TestGatewayOptions): Promise<void> {
      own = await new TestGateway(options).start()
      const { id } = own.add('services', { host: '127.0.0.1', port: upstream.port })
      own.add('routes', { paths: ['/r'], service: id as string })
    }

    it('adds only the listed headers to the responses of services and to its own', async () => {
      await start({ headers: { headers: ['x-kong-upstream-status', 'x-kong-response-latency'] } })
      const ownNames = async (path: string) =>
        Object.entries((await ask(own.port, path)).headers)
          .filter(([name, value]) => name.startsWith('x-kong-') || String(value).includes('troop/'))
          .map(([name]) => name)
      expect(await ownNames('/r')).deep.equal(['x-kong-upstream-status'])
      expect(await ownNames('/none')).deep.equal(['x-kong-response-latency'])
    })

    it('sends services the public port of the listener @slow', async () => {
      // The port of the listener is not known before the start, so every port has an entry in the port map.
      await start({ headers: { portMaps: Array.from({ length: 65_535 }, (_, i) => `80:${i + 1}`) } })
      expect(JSON.parse((await ask(own.port, '/r')).body).headers).include({ 'x-forwarded-port': '80' })
    })

    it('rejects a body above the limit, with and without a length', async () => {
      await start({ bodyBytesMax: 4 })
      const statuses: number[] = []
      for (const body of ['1234', '12345', ['12', '34'], ['123', '45']])
        statuses.push((await ask(own.port, '/r', { method: 'POST', body })).status)
      expect(statuses).deep.equal([200, 413, 200, 413])
    })

    it('rejects a version of TLS below the minimum', async () => {
      await start({ tls: { policy: { minVersion: 'TLSv1.3' } } })
      const error = await connectTls(own.tlsPort, { maxVersion: 'TLSv1.2' }).catch((error) => error)
      expect(error).property('code', 'ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION')
      expect((await ask(own.tlsPort, '/r', { tls: {} })).status).equal(200)
    })
  })

  it('informs services that a client accepts trailers, and drops header names that could be mistaken for others', async () => {
    gateway.add('routes', { paths: ['/'], service: service.id as string })
    const sentWith = async (...headers: string[]) => JSON.parse((await get('/', headers)).body).headers
    expect(await sentWith('TE', 'gzip, trailers', 'Connection', 'TE')).include({ te: 'trailers' })
    const others = await sentWith('TE', 'trailers;q=0.5', 'X.Real.IP', '10.0.0.1')
    expect(others).not.have.any.keys('te', 'x.real.ip')
  })

  it('sends services the length of each body, unless request_buffering is off', async () => {
    gateway.add('routes', { paths: ['/whole'], service: service.id as string })
    gateway.add('routes', { paths: ['/stream'], service: service.id as string, request_buffering: false })
    const sentTo = async (path: string) =>
      JSON.parse((await get(path, [], { method: 'POST', body: ['a', 'bc'] })).body)
    // The response shows that the upstream speaks HTTP/1.1.
    await get('/whole')
    expect(await sentTo('/whole'))
      .deep.include({ body: 'abc' })
      .nested.include({ 'headers.content-length': '3' })
    expect(await sentTo('/stream')).nested.include({ 'headers.transfer-encoding': 'chunked' })
  })

  it("passes on a trusted proxy's forwarding headers", async () => {
    const behind = await new TestGateway({ trustedIps: ['127.0.0.1'] }).start()
    behind.catalog.put('gateway_services', service)
    behind.add('routes', { paths: ['/'], protocols: ['https'], service: service.id as string })
    const claims = {
      'x-forwarded-proto': 'https',
      'x-forwarded-host': 'Public.test',
      'x-forwarded-port': '444',
      'x-forwarded-path': '/public/x',
      'x-forwarded-prefix': '/public',
      'x-forwarded-for': '10.0.0.1',
    }
    const headers = ['Host', 'a.test', ...Object.entries(claims).flat()]
    const trusted = await ask(behind.port, '/x', { headers })
    behind.add('routes', { paths: ['/old'], protocols: ['https'], https_redirect_status_code: 301 })
    const moved = ['Host', 'a.test', 'X-Forwarded-Host', 'Public.test:444']
    const redirected = await ask(behind.port, '/old', { headers: moved })
    await behind.stop()
    expect(redirected.headers.location).equal('https://Public.test:444/old')
    expect(JSON.parse(trusted.body).headers).include({
      ...claims,
      'x-forwarded-for': '10.0.0.1, 127.0.0.1',
      'x-real-ip': '10.0.0.1',
    })
    gateway.add('routes', { paths: ['/'], service: service.id as string })
    expect(JSON.parse((await ask(gateway.port, '/x', { headers })).body).headers)
      .include({ 'x-forwarded-host': 'a.test', 'x-forwarded-path': '/x', 'x-forwarded-proto': 'http' })
      .not.have.property('x-forwarded-prefix')
  })

  it('matches an expression by the query, the connection and the client behind a trusted proxy', async () => {
    const behind = await new TestGateway({ trustedIps: ['127.0.0.1'] }).start()
    behind.catalog.put('gateway_services', service)
    const direct = 'net.src.port > 0 && net.dst.ip == 127.0.0.1 && http.path ^= "/direct"'
    for (const expression of [direct, 'net.src.ip in 10.0.0.0/8 && http.queries.a == "1"'])
      behind.add('routes', { expression, service: service.id as string })
    const statusOf = async (target: string, ...headers: string[]) =>
      (await ask(behind.port, target, { headers: ['Host', 'a', ...headers] })).status
    const claim = ['X-Forwarded-For', '10.0.0.1']
    const statuses = [
      [await statusOf('/direct'), await statusOf('/direct', ...claim)],
      [await statusOf('/?a=1', ...claim), await statusOf('/?a=1'), await statusOf('/?a=2', ...claim)],
    ]
    await behind.stop()
    expect(statuses).deep.equal([
      [200, 404],
      [200, 404, 404],
    ])
  })

  it('drops empty values of a trusted proxy, and passes a single protocol as it is', async () => {
    const behind = await new TestGateway({ trustedIps: ['127.0.0.1'] }).start()
    behind.catalog.put('gateway_services', service)
    behind.add('routes', { paths: ['/'], service: service.id as string })
    const sentWith = async (...protos: string[]) => {
      const headers = protos.flatMap((proto) => ['X-Forwarded-Proto', proto])
      const { body } = await ask(behind.port, '/', {
        headers: ['Host', 'a', 'X-Forwarded-Port', '', ...headers],
      })
      const sent = JSON.parse(body).headers
      expect(sent).not.have.property('x-forwarded-port')
      return sent['x-forwarded-proto']
    }
    const sent: unknown[] = []
    for (const protos of [[], ['HTTPS'], [''], ['https', 'http'], ['https, http']])
      sent.push(await sentWith(...protos))
    await behind.stop()
    expect(sent).deep.equal(['http', 'HTTPS', undefined, 'http', 'http'])
  })

  it('responds in the format that the client accepts, with the id of the request', async () => {
    gateway.add('routes', { paths: ['/empty'] })
    const shown = async (target: string, ...headers: string[]) => {
      const { status, headers: sent, body } = await get(target, headers)
      expect(sent.via).equal(undefined)
      expect(sent['x-kong-response-latency']).match(/^\d+$/)
      const id = sent['x-kong-request-id'] as string
      expect(id).match(idPattern)
      return [status, sent['content-type'], body.replace(id, 'ID')]
    }
    expect(await shown('/none')).deep.equal([
      404,
      'application/json; charset=utf-8',
      '{\n  "message":"no Route matched with those values",\n  "request_id":"ID"\n}',
    ])
    expect(await shown('/empty', 'Accept', 'text/html;q=0.5, text/*')).deep.equal([
      503,
      'text/plain; charset=utf-8',
      'no Service found with those values\nrequest_id: ID\n',
    ])
    expect((await shown('/%zz'))[0]).equal(400)
  })

  it("responds to invalid requests with Kong 3's error messages if there are routes", async () => {
    const invalid = 'GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n'
    expect(await exchange(gateway.port, invalid)).match(/exactly one Host/)
    gateway.add('routes', { paths: ['/a'] })
    expect(await exchange(gateway.port, invalid)).match(/\r\n\r\nBad request\nrequest_id: [0-9a-f]{32}\n$/)
    for (const [request, status, text] of [
      ['TRACE / HTTP/1.1\r\nHost: a', 405, 'Method not allowed\n'],
      ['CONNECT a:80 HTTP/1.1\r\nHost: a', 400, 'Bad request\n'],
      ['POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: x', 501, '<title>501 Not Implemented</title>'],
      ['GET / HTTP/2.0\r\nHost: a', 505, '<title>505 HTTP Version Not Supported</title>'],
    ] as const) {
      const response = await exchange(gateway.port, `${request}\r\n\r\n`)
      expect(response)
        .include(` ${status} `)
        .include(text)
        .not.match(/^Allow:/m)
    }
  })

  it('responds with 502 to a service that is down, in the content type of the request', async () => {
    const down = gateway.add('services', { host: '127.0.0.1', port: 1 })
    gateway.add('routes', { paths: ['/'], service: down.id as string })
    const { status, headers, body } = await get('/')
    expect([status, headers['content-type'], headers.via]).deep.equal([
      502,
      'text/plain; charset=utf-8',
      '1.1 troop/1.2.3',
    ])
    expect(body).match(
      /^An invalid response was received from the upstream server\nrequest_id: [0-9a-f]{32}\n$/,
    )
    const xml = await get('/', ['Content-Type', 'application/xml; charset=utf-8'])
    expect(xml.body).match(/<message>An invalid response/)
  })

  it('trusts the CAs that the service specifies', async () => {
    const server = https.createServer({ cert: chain, key: chainKey }, (_, response) => response.end())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const { port } = server.address() as AddressInfo
    const [root, own] = [routeId('1'), routeId('2')]
    const address = { protocol: 'https', host: 'localhost', port }
    const { id } = gateway.add('services', { ...address, ca_certificates: [root, own] })
    gateway.add('routes', { paths: ['/r'], service: id as string })
    const statuses: number[] = []
    for (const added of [{}, { id: own, cert: certificate }, { id: root, cert: rootCertificate }]) {
      if ('id' in added) gateway.add('ca_certificates', added)
      statuses.push((await get('/r')).status)
    }
    expect(statuses).deep.equal([502, 502, 200])
    server.closeAllConnections()
    server.close()
  })

  it('presents certificates from environment variables, and its default certificate in place of unknown ones', async () => {
    const { id } = gateway.add('certificates', {
      cert: '{vault://safe/test-pair/cert}',
      key: '{vault://safe/test-pair/key}',
    })
    gateway.add('snis', { name: 'shop.example', certificate: id as string })
    const nameOf = async () => {
      const socket = await connectTls(gateway.tlsPort, {
        servername: 'shop.example',
        rejectUnauthorized: false,
      })
      const { subject } = socket.getPeerCertificate()
      socket.destroy()
      return subject.CN
    }
    process.env.TROOP_TEST_PAIR = JSON.stringify({ cert: sitesCertificate, key: sitesCertificateKey })
    try {
      expect(await nameOf()).equal('localhost')
      gateway.add('vaults', { name: 'env', prefix: 'safe', config: { prefix: 'troop_' } })
      expect(await nameOf()).equal('shop.example')
    } finally {
      delete process.env.TROOP_TEST_PAIR
    }
  })

  it('gives plugins the values of their vault references from the environment, and logs missing ones', async () => {
    const { id } = gateway.add('routes', { paths: ['/'], service: service.id as string })
    const headers = { A: '{vault://safe/test-a}', B: '{vault://env/troop-missing}' }
    const plugin = gateway.add('plugins', {
      name: 'secretive',
      route: id as string,
      config: { key: '{vault://safe/test-a}', label: '{vault://safe/test-a}', more: { headers } },
    })
    const received = async () => JSON.parse(JSON.parse((await get('/')).body).headers['x-secrets'])
    const missing = () =>
      gateway.lines
        .filter(({ sentence }) => sentence === 'a vault reference has no valid value')
        .map(({ fields }) => [fields.variable, fields.of, fields.id])
    process.env.TROOP_TEST_A = 'secret'
    try {
      expect(await received()).deep.equal([null, headers.A, {}])
      expect(missing()).deep.equal(
        [undefined, undefined, 'TROOP_MISSING'].map((one) => [one, 'secretive', plugin.id]),
      )
      gateway.add('vaults', { name: 'env', prefix: 'safe', config: { prefix: 'troop_' } })
      for (let i = 0; i < 3; i++) expect(await received()).deep.equal(['secret', headers.A, { A: 'secret' }])
      expect(missing()).length(4)
      process.env.TROOP_TEST_A = 'too long'
      gateway.add('vaults', { name: 'env', prefix: 'other' })
      expect(await received()).deep.equal([null, headers.A, { A: 'too long' }])
      expect(missing().slice(4)).deep.equal([
        ['TROOP_TEST_A', 'secretive', plugin.id],
        ['TROOP_MISSING', 'secretive', plugin.id],
      ])
    } finally {
      delete process.env.TROOP_TEST_A
    }
  })

  it('rejects or redirects plain HTTP requests to an HTTPS-only route', async () => {
    const secure = { protocols: ['https'], service: service.id as string }
    gateway.add('routes', { paths: ['/a'], ...secure })
    gateway.add('routes', { paths: ['/b'], https_redirect_status_code: 308, ...secure })
    const refused = await get('/a')
    expect([refused.status, refused.headers.upgrade]).deep.equal([426, 'TLS/1.2, HTTP/1.1'])
    expect(refused.body).match(/Please use HTTPS protocol/)
    const redirected = await get('/b/%20?x=1')
    expect([redirected.status, redirected.headers.location]).deep.equal([308, 'https://Shop.test/b/%20?x=1'])
    const encrypted = await ask(gateway.tlsPort, '/a', { headers: ['Host', 'x.test'], tls: {} })
    expect([encrypted.status, JSON.parse(encrypted.body).headers['x-forwarded-proto']]).deep.equal([
      200,
      'https',
    ])
  })

  it('responds before it closes the connection of a client that sends Connection: close', async () => {
    gateway.add('routes', { paths: ['/grpc'], protocols: ['grpc'] })
    // Only the first request stays with Troop's own parser.
    for (const more of ['', 'Expect: 100-continue\r\n']) {
      const common = `Host: a\r\nContent-Length: 2\r\nConnection: close\r\n${more}`
      const call = `POST /grpc HTTP/1.1\r\n${common}Content-Type: application/grpc\r\n\r\nab`
      expect(await exchange(gateway.port, call)).match(/^HTTP\/1.1 426 .*Connection: Upgrade\r\n/s)
      expect(await exchange(gateway.port, `HEAD /x HTTP/1.1\r\n${common}\r\nab`)).match(/^HTTP\/1.1 404 /)
    }
  })

  it('leaves a request to an API unless the route is more specific', async () => {
    gateway.addApi({ request_path: '/a', upstream_url: `${upstream.url}/api` })
    const urlOf = async (target: string) => JSON.parse((await get(target)).body).url
    expect((await get('/none')).body).equal(
      '{"request_path":"/none","message":"API not found with these values","request_host":["Shop.test"]}\n',
    )
    const route = { service: service.id as string, strip_path: false }
    gateway.add('routes', { ...route, paths: ['/a'] })
    gateway.add('routes', { ...route, paths: ['~/a/\\d'] })
    expect(await urlOf('/a/1')).equal('/api/a/1')
    gateway.add('routes', { ...route, paths: ['/a/b'] })
    expect(await urlOf('/a/b')).equal('/s/a/b')
    expect(await urlOf('/a/c')).equal('/api/a/c')
    expect((await get('/none')).body).match(/no Route matched/)
    gateway.catalog.remove('apis', () => true)
    expect(await urlOf('/a/1')).equal('/s/a/1')
  })

  it('rejects a path that another route matches once it is decoded', async () => {
    const route = { service: service.id as string, strip_path: false }
    gateway.add('routes', { ...route, paths: ['/open'] })
    expect((await get('/open/a%2Fb')).status).equal(200)
    expect((await get('/open/..%2Fadmin')).status).equal(400)
    gateway.add('routes', { ...route, paths: ['/admin'] })
    expect((await get('/open/a%2Fb')).status).equal(200)
    for (const path of [
      '/open/..%2Fadmin',
      '/open/%2e%2e%5Cadmin',
      '/open/%2E%2E%2fadmin/x',
      '/open/..%2Fadmin/%25',
    ])
      expect((await get(path)).status, path).equal(400)
  })

  it('rejects a path that escapes the path of the service once it is decoded', async () => {
    gateway.add('routes', { service: service.id as string, paths: ['/open'] })
    expect((await get('/open/a/..%2Fb')).status).equal(200)
    for (const path of ['/open/..%2Fb', '/open/a%2F..%5C..%2Fs2', '/open%2F..%2Fb'])
      expect((await get(path)).status, path).equal(400)
  })

  it("drops headers that servers could mistake for the gateway's own", async () => {
    gateway.add('routes', { paths: ['/r'], service: service.id as string })
    const names = ['X-Forwarded-Host', 'X-Forwarded-Path', 'X-Forwarded-Prefix', 'X-Kong-Request-Id']
    const sent = names.flatMap((name) => [name.replaceAll('-', '_'), 'mine'])
    const { headers } = JSON.parse((await get('/r', sent)).body)
    expect(Object.keys(headers).filter((name) => name.includes('_'))).deep.equal([])
  })

  it('runs the most specific configuration of each plugin', async () => {
    const route = gateway.add('routes', { paths: ['/a'], service: service.id as string })
    const other = gateway.add('routes', { paths: ['/b'], service: service.id as string })
    const plugin = (header: string, scope: Row) =>
      gateway.add('plugins', { name: 'marking', enabled: true, config: { header }, ...scope })
    const sent = async (target: string) => {
      const { headers } = await get(target)
      return Object.keys(headers).filter((name) => name.startsWith('x-of'))
    }
    plugin('X-Of-All', {})
    expect(await sent('/a')).deep.equal(['x-of-all'])
    plugin('X-Of-Service', { service: service.id as string })
    expect(await sent('/a')).deep.equal(['x-of-service'])
    const ofRoute = plugin('X-Of-Route', { route: route.id as string })
    expect(await sent('/a')).deep.equal(['x-of-route'])
    expect(await sent('/b')).deep.equal(['x-of-service'])
    plugin('X-Of-Both', { route: other.id as string, service: service.id as string })
    expect(await sent('/b')).deep.equal(['x-of-both'])
    gateway.catalog.put('gateway_plugins', { ...ofRoute, enabled: false })
    expect(await sent('/a')).deep.equal(['x-of-service'])
  })

  it('prefers the configuration for a consumer once it is known', async () => {
    const route = gateway.add('routes', { paths: ['/a'], service: service.id as string })
    const plugin = (name: string, scope: Row, text = '') =>
      gateway.add('plugins', { name, enabled: true, config: { text }, ...scope })
    const marked = async () => JSON.parse((await get('/a')).body).headers['x-mark']
    plugin('mark', { route: route.id as string }, 'route')
    const ofConsumer = plugin('mark', { consumer: callerId }, 'consumer')
    expect(await marked()).equal('route')
    plugin('known-caller', {})
    expect(await marked()).equal('consumer')
    plugin('mark', { route: route.id as string, service: service.id as string }, 'both')
    expect(await marked()).equal('both')
    gateway.catalog.put('gateway_plugins', { ...ofConsumer, service: service.id as string })
    expect(await marked()).equal('consumer')
  })

  it('logs the request with its route and service', async () => {
    const route = gateway.add('routes', { name: 'r', paths: ['/a'], service: service.id as string })
    gateway.add('plugins', { name: recorderName, enabled: true, config: {} })
    await get('/a?x=1', ['Authorization', 'secret'])
    await get('/none')
    const [record, unmatched] = [await gateway.record(1), await gateway.record(2)] as Row[]
    expect(record).deep.include({
      route: { ...route, service: { id: service.id }, ws_id: workspace.id },
      service: { ...service, ws_id: workspace.id },
      workspace_name: 'default',
      upstream_uri: '/s?x=1',
      upstream_status: '200',
      source: 'upstream',
    })
    expect((record as Row & { request: Row }).request.headers).include({ authorization: 'REDACTED' })
    expect(unmatched).include({ source: 'kong', upstream_status: '' }).not.have.property('route')
  })
})
