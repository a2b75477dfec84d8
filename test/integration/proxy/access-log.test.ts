import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import type { AccessLogFormat } from '../../../src/proxy/access-log/line-formats.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { freePort } from '../../support/network/free-port.ts'
import { TestGateway, type TestGatewayOptions } from '../../support/proxy/gateway.ts'
import { connectHttp2, requestHttp2 } from '../../support/proxy/http2-client.ts'
import { api, forEachModel, ModelSetup, route } from '../../support/proxy/models.ts'
import { ask, connect, exchange } from '../../support/proxy/raw-http.ts'
import { until } from '../../support/wait.ts'

describe('the access log', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let lines: string[]

  beforeEach(async () => {
    upstream = await new Upstream().start()
    upstream.answer = (_, response) => response.end('hello')
  })

  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  async function start(model = route, format: AccessLogFormat = 'combined', more: TestGatewayOptions = {}) {
    lines = []
    const accessLog = { format, lines: { append: (line: string) => void lines.push(line), flush() {} } }
    gateway = await new TestGateway({ accessLog, ...more }).start()
    return new ModelSetup(model, gateway, upstream)
  }

  /** Resolves with the next line, without its time. */
  async function next(): Promise<string> {
    await until(() => lines.length > 0)
    return (lines.shift() as string).replace(/ \[\d\d\/[A-Z][a-z]{2}\/\d{4}(:\d\d){3} [+-]\d{4}\]/, '')
  }

  async function lineOf(target: string, ...headers: string[]): Promise<string> {
    await ask(gateway.port, target, { headers: ['Host', 'test', ...headers] })
    return next()
  }

  async function lineWithoutMatch(target: string): Promise<string> {
    await ask(gateway.port, target, { headers: ['Host', 'other'] })
    return next()
  }

  forEachModel((model) => {
    for (const lane of ['fast', 'ordinary'] as const)
      it(`has the combined format of nginx in the ${lane} parser path`, async () => {
        await start(model, 'combined', { lane })
        expect(await lineOf('/a', 'Referer', 'https://app.test/', 'User-Agent', 'curl/8')).equal(
          '127.0.0.1 - - "GET /a HTTP/1.1" 200 5 "https://app.test/" "curl/8"',
        )
        await ask(gateway.port, '/', { method: 'HEAD' })
        expect(await next()).equal('127.0.0.1 - - "HEAD / HTTP/1.1" 200 0 "-" "-"')
      })

    it('records the consumer, and masks the parameters of key-auth and jwt', async () => {
      const setup = await start(model)
      await setup.add('key-auth', { key_names: ['pass'] })
      setup.addKey(setup.addConsumer('Zoë [x]'), 'sesame')
      expect(await lineOf('/?a=1&p%61ss=sesame&b=2')).equal(
        '127.0.0.1 - Zo\\xC3\\xAB\\x20\\x5Bx\\x5D "GET /?a=1&p%61ss=REDACTED&b=2 HTTP/1.1" 200 5 "-" "-"',
      )
      await setup.add('jwt', { uri_param_names: ['ticket'] })
      expect(await lineOf('/?ticket=abc&pass=wrong')).include('/?ticket=REDACTED&pass=REDACTED HTTP/1.1" 401')
    })

    it('masks a key in a request without a match and in a referer, before any request has reached the plugin', async () => {
      const setup = await start(model)
      await setup.add('key-auth', { key_names: ['pass'] })
      await ask(gateway.port, '/?pass=sesame', {
        headers: ['Host', 'other', 'Referer', 'https://app.test/?pass=sesame'],
      })
      expect(await next()).match(
        /"GET \/\?pass=REDACTED HTTP\/1.1" 404 \d+ "https:\/\/app.test\/\?pass=REDACTED"/,
      )
    })

    it('has 499 for a client that disconnects', async () => {
      await start(model)
      const socket = await connect(gateway.port)
      upstream.answer = () => socket.resetAndDestroy()
      socket.write('GET /slow HTTP/1.1\r\nHost: test\r\n\r\n')
      expect(await next()).equal('127.0.0.1 - - "GET /slow HTTP/1.1" 499 0 "-" "-"')
    })
  })

  it('masks common secret parameter names in any spelling, and keeps other parameters', async () => {
    await start()
    for (const query of [
      'apikey=X&page=2',
      'API-Key=X&api_key[]=X&%61pi%5Fkey=X',
      'access_token=X&code=X&client_secret=X&provision_key=X&refresh_token=X&state=1',
      'a=1;token=X',
      'a=key=1&token=X&=1&&key=X',
      'next=/login?jwt=X&monkey=1&%zz=1',
    ])
      expect(await lineWithoutMatch(`/?${query}`)).include(`/?${query.replaceAll('X', 'REDACTED')} HTTP`)
    expect(await lineOf('/', 'Referer', 'https://anna:sesame@app.test/#access_token=abc')).include(
      '"https://REDACTED@app.test/#access_token=REDACTED"',
    )
  })

  it('keeps the parameters of a request to an API, and masks all of them without a match', async () => {
    await start(api)
    expect(await lineOf('/?page=2')).include('/?page=2 ')
    expect(await lineWithoutMatch('/?page=2')).include('/?page=REDACTED ')
  })

  it("has the client's address behind a trusted proxy, also without a match", async () => {
    await start(route, 'combined', { trustedIps: ['127.0.0.1'] })
    for (const host of ['test', 'other']) {
      await ask(gateway.port, '/', { headers: ['Host', host, 'X-Forwarded-For', '192.0.2.7'] })
      expect(await next()).match(/^192\.0\.2\.7 /)
    }
  })

  it('escapes the bytes with which a client could forge a field or a line', async () => {
    await start()
    expect(await lineOf('/"\\', 'User-Agent', 'a" "b\t\x85\x9b')).include(
      '"GET /\\x22\\x5C HTTP/1.1" 200 5 "-" "a\\x22 \\x22b\\x09\\x85\\x9B"',
    )
    await exchange(gateway.port, 'GET /\x1b[2J\0 HTTP/1.1\r\nHost: test\r\n\r\n')
    expect(await next()).include('"GET /\\x1B[2J\\x00 HTTP/1.1" 400')
  })

  it('has one line for each request that is rejected as invalid', async () => {
    await start()
    for (const [bytes, logged] of [
      ['\x16\x03\x01 sesame\r\n\r\n', '"-" 400'],
      ['GET /a?apikey=sesame HTTP/1.1\r\nBad Name: 1\r\n\r\n', '"GET /a?apikey=REDACTED HTTP/1.1" 400'],
      ['GET /no-host HTTP/1.1\r\n\r\n', '"GET /no-host HTTP/1.1" 400'],
      [`GET /${'a'.repeat(9000)} HTTP/1.1\r\nHost: test\r\n\r\n`, `"GET /${'a'.repeat(2047)} HTTP/1.1" 414`],
      [
        'POST /b HTTP/1.1\r\nHost: test\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n',
        '"POST /b HTTP/1.1" 400',
      ],
    ] as const) {
      await exchange(gateway.port, bytes)
      expect(await next()).include(`127.0.0.1 - - ${logged}`)
    }
    await gateway.stop()
    expect(lines).deep.equal([])
  })

  it('does not give an invalid request the line of the request before it', async () => {
    await start(route, 'combined', { lane: 'ordinary' })
    await exchange(gateway.port, 'GET /good HTTP/1.1\r\nHost: test\r\n\r\nnonsense\r\n\r\n')
    const both = [await next(), await next()].map((line) => /"(.*?)" \d+/.exec(line)?.[0])
    expect(both).have.members(['"GET /good HTTP/1.1" 200', '"-" 400'])
  })

  it('has the requests over HTTP/2, also gRPC calls and rejected ones', async () => {
    await start()
    const session = await connectHttp2(gateway.tlsPort)
    await requestHttp2(session, { ':path': '/?jwt=abc' })
    expect(await next()).equal('127.0.0.1 - - "GET /?jwt=REDACTED HTTP/2.0" 200 5 "-" "-"')
    const call = { ':method': 'POST', ':authority': 'other', ':path': '/a.B/C' }
    await requestHttp2(session, { ...call, 'content-type': 'application/grpc' }, '')
    expect(await next()).include('"POST /a.B/C HTTP/2.0"')
    await requestHttp2(session, { ':path': '/two-hosts', host: 'other', 'user-agent': 'h2' })
    expect(await next()).match(/"GET \/two-hosts HTTP\/2.0" 400 \d+ "-" "h2"$/)
    session.destroy()
  })

  it('has a WebSocket when it closes, with the bytes that the client got', async () => {
    await start()
    const upgrade = 'Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n'
    const server = createServer().on('upgrade', (_, socket) =>
      socket.end(`HTTP/1.1 101 OK\r\n${upgrade}1234567`),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const service = gateway.add('services', {
      host: '127.0.0.1',
      port: (server.address() as AddressInfo).port,
    })
    gateway.add('routes', { hosts: ['sockets'], service: service.id as string })
    await exchange(gateway.port, `GET /chat HTTP/1.1\r\nHost: sockets\r\n${upgrade}`)
    server.close()
    expect(await next()).equal('127.0.0.1 - - "GET /chat HTTP/1.1" 101 7 "-" "-"')
  })

  describe('as JSON', () => {
    it('has the route, the service and the times', async () => {
      await start(route, 'json')
      const service = gateway.add('services', { name: 'shop', host: '127.0.0.1', port: upstream.port })
      gateway.add('routes', { name: 'orders', hosts: ['test'], paths: ['/a'], service: service.id as string })
      const agent = 'é"}\u2028\\'
      const line = await lineOf('/a?key=1', 'User-Agent', Buffer.from(agent).toString('latin1'))
      expect(line).match(/^[ -~]+$/)
      const { time, duration_ms, upstream_ms, request_id, ...rest } = JSON.parse(line)
      expect(new Date(time).toISOString()).equal(time)
      expect(upstream_ms).within(0, duration_ms)
      expect(request_id).match(/^[\da-f]{32}$/)
      expect(rest).deep.equal({
        client_ip: '127.0.0.1',
        method: 'GET',
        uri: '/a?key=REDACTED',
        protocol: 'HTTP/1.1',
        host: 'test',
        status: 200,
        body_bytes: 5,
        upstream_status: 200,
        target: `127.0.0.1:${upstream.port}`,
        attempts: 1,
        route: 'orders',
        service: 'shop',
        user_agent: agent,
      })
    })

    it('has the target, the attempts and the reason of a failure', async () => {
      await start(route, 'json')
      const port = await freePort()
      const service = gateway.add('services', { host: '127.0.0.1', port, retries: 2 }).id as string
      gateway.add('routes', { hosts: ['test'], paths: ['/down'], service })
      expect(JSON.parse(await lineOf('/down')))
        .include({ status: 502, target: `127.0.0.1:${port}`, attempts: 3, reason: 'refused' })
        .and.not.have.property('outcome')
    })

    it('has the outcome of a response that is aborted after its headers', async () => {
      await start(route, 'json')
      upstream.answer = (_, response) => response.write('half', () => response.destroy())
      await exchange(gateway.port, 'GET / HTTP/1.1\r\nHost: test\r\n\r\n')
      expect(JSON.parse(await next())).include({ status: 200, outcome: 502, reason: 'broken' })
    })

    it('has the plugin that rejected a request, and the id of a request that was never matched', async () => {
      const setup = await start(route, 'json')
      await setup.add('key-auth', {})
      expect(JSON.parse(await lineOf('/'))).include({ status: 401, plugin: 'key-auth' })
      const response = await exchange(
        gateway.port,
        'OPTIONS * HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n',
      )
      expect(response).include(`X-Kong-Request-Id: ${JSON.parse(await next()).request_id}\r\n`)
    })

    it('has the API', async () => {
      await start(api, 'json')
      expect(JSON.parse(await lineOf('/')).api).match(/^api-/)
    })

    it('leaves out the members that a request lacks', async () => {
      await start(route, 'json')
      await exchange(gateway.port, 'nonsense\r\n\r\n')
      expect(JSON.parse(await next())).have.keys('time', 'client_ip', 'status', 'body_bytes')
    })
  })
})
