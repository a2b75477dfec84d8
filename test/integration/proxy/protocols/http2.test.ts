// HTTP/2 for clients, with and without TLS, on real sockets.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import type { ClientHttp2Session } from 'node:http2'
import type { AddressInfo, Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { WebSocket, WebSocketServer } from 'ws'
import type { Row } from '../../../../src/base/json.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { type Counter, ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { type Seen, Upstream } from '../../../../src/testing/upstream.ts'
import { certificate } from '../../../support/network/certificate.ts'
import { curl } from '../../../support/programs/curl.ts'
import { requireProgram } from '../../../support/programs/program.ts'
import { TestGateway, type TestGatewayOptions } from '../../../support/proxy/gateway.ts'
import {
  connectHttp2,
  type Http2Response,
  readHttp2Response,
  requestHttp2,
} from '../../../support/proxy/http2-client.ts'
import {
  type Forwarding,
  forRoutesAndApis,
  type Model,
  route,
  type Subject,
} from '../../../support/proxy/models.ts'
import { parserPaths } from '../../../support/proxy/parser-paths.ts'
import { ask, connect, connectTls, exchange } from '../../../support/proxy/raw-http.ts'
import { eventually, nextEvent, until } from '../../../support/wait.ts'

const preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'

forRoutesAndApis('HTTP/2 for clients', (model) => suite(true, model))
describe('HTTP/2 for clients without TLS, for a route @slow', () => suite(false, route))

function suite(isEncrypted: boolean, model: Model): void {
  const scheme = isEncrypted ? 'https' : 'http'
  let upstream: Upstream
  let gateway: TestGateway
  let session: ClientHttp2Session

  beforeEach(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway().start()
    session = await connectClient()
  })

  afterEach(async () => {
    session.destroy()
    await gateway.stop()
    await upstream.stop()
  })

  const inbound = () => (isEncrypted ? gateway.tlsInbound : gateway.inbound)
  const port = () => (isEncrypted ? gateway.tlsPort : gateway.port)
  const connectClient = () => connectHttp2(port(), isEncrypted ? undefined : null)

  /** Connects a client that sends nothing after its preface. */
  async function connectSilentClient(): Promise<Socket> {
    if (isEncrypted) return connectTls(gateway.tlsPort, { ALPNProtocols: ['h2'] })
    const socket = await connect(gateway.port)
    socket.write(preface)
    return socket
  }

  async function restart(options: TestGatewayOptions): Promise<void> {
    session.destroy()
    await gateway.stop()
    gateway = await new TestGateway(options).start()
    session = await connectClient()
  }

  function forward(forwarding: Partial<Forwarding> = {}): Subject {
    const subject = model.forward(gateway, { host: 'test', url: upstream.url, ...forwarding })
    subject.addPlugin('recorder')
    return subject
  }

  const seen = ({ body }: Http2Response) => JSON.parse(body) as Seen
  const count = (counter: Counter) => new ProxyCounters(gateway.counters).get(counter)
  const open = () => (['active', 'reading', 'writing', 'waiting'] as const).map(count)

  describe('HTTP/2 negotiation', () => {
    it('rejects the preface if the client should negotiate HTTP/2, or HTTP/2 is turned off', async () => {
      if (!isEncrypted) await restart({ http2: false }).catch(() => undefined)
      const reply = await exchange(port(), preface, isEncrypted ? 'tls' : undefined)
      expect(reply).match(/^HTTP\/1\.1 505 /)
    })

    if (!isEncrypted) {
      it('recognizes a preface that arrives in pieces, with both HTTP/1.1 parsers', async () => {
        for (const lane of parserPaths) {
          await restart({ lane })
          const socket = (await connect(gateway.port)).setNoDelay()
          for (const char of preface)
            await new Promise<void>((resolve) => socket.write(char, () => resolve()))
          const [settings] = await nextEvent(socket, 'data')
          expect(settings[3], lane).equal(4)
          socket.destroy()
        }
      })
      return
    }

    it('selects HTTP/2 if the client offers it, and HTTP/1.1 otherwise', async () => {
      const chosen = async (ALPNProtocols: string[]) => {
        const socket = await connectTls(gateway.tlsPort, { ALPNProtocols })
        socket.destroy()
        return socket.alpnProtocol
      }
      expect(await chosen(['http/1.1', 'h2'])).equal('h2')
      expect(await chosen(['http/1.1'])).equal('http/1.1')
      await restart({ http2: false }).catch(() => undefined)
      expect(await chosen(['h2', 'http/1.1'])).equal('http/1.1')
    })

    it('serves curl over HTTP/2 @slow', async function () {
      requireProgram(this, 'curl')
      forward()
      const dir = await mkdtemp(join(tmpdir(), 'troop-curl-'))
      await writeFile(join(dir, 'ca.pem'), certificate)
      const url = `https://localhost:${gateway.tlsPort}/x`
      const asked = ['--http2', '--cacert', join(dir, 'ca.pem'), '-H', 'Host: test', '-d', 'hello', url]
      const told = await curl('-w', '\n%{http_version}', ...asked)
      await rm(dir, { recursive: true })
      const [body = '', version] = told.split('\n')
      expect(JSON.parse(body)).include({ url: '/x', body: 'hello' })
      expect(version).equal('2')
    })

    it('accepts WebSockets over HTTP/1.1 on the same port', async () => {
      const echo = new WebSocketServer({ port: 0, host: '127.0.0.1' })
      await nextEvent(echo, 'listening')
      echo.on('connection', (socket) => socket.on('message', (data) => socket.send(`told ${data}`)))
      const { port } = echo.address() as AddressInfo
      forward({ url: `http://127.0.0.1:${port}` })
      const headers = { Host: 'test' }
      const socket = new WebSocket(`wss://localhost:${gateway.tlsPort}/`, { ca: certificate, headers })
      await nextEvent(socket, 'open')
      socket.send('hello')
      expect(String((await nextEvent(socket, 'message'))[0])).equal('told hello')
      socket.terminate()
      echo.close()
    })
  })

  describe('HTTP/2 request', () => {
    it('forwards and records an HTTP/2 request like an HTTP/1.1 request', async () => {
      forward()
      const answered = await requestHttp2(session, { ':path': '/a%2Fb?x=1', 'X-Own': 'y' })
      expect(answered).include({ status: 200, code: 0 })
      expect(answered.headers).include({ server: 'upstream/1', via: model.via })
      expect(answered.headers).not.have.any.keys('connection', 'keep-alive', 'transfer-encoding')
      expect(seen(answered)).include({ method: 'GET', url: '/a%2Fb?x=1' })
      expect(seen(answered).headers).include({
        'x-own': 'y',
        'x-forwarded-host': 'test',
        'x-forwarded-proto': scheme,
        'x-real-ip': '127.0.0.1',
      })
      const { request, response, client_ip } = await gateway.record()
      expect(request).include({ method: 'GET', uri: '/a%2Fb?x=1' })
      expect(request).include({
        [model.isApi ? 'request_uri' : 'url']: `${scheme}://test:${port()}/a%2Fb?x=1`,
      })
      expect(response).include({ status: 200 })
      expect(Number((response as Row).size)).within(answered.body.length + 100, answered.body.length + 400)
      expect(client_ip).equal('127.0.0.1')
      expect([count('requests'), count('http2'), count('fast')]).deep.equal([1, 1, 0])
    })

    it('reports version 2.0 to plugins', async () => {
      const versions: string[] = []
      const looking = definePlugin({
        name: 'looking',
        phases: { access: ({ incoming }) => void versions.push(incoming.httpVersion) as undefined },
      })
      await restart({ plugins: [looking] })
      forward().addPlugin('looking')
      await requestHttp2(session)
      expect(versions).deep.equal(['2.0'])
    })

    it('joins several cookie fields into one', async () => {
      forward()
      const { rawHeaders } = seen(await requestHttp2(session, { cookie: ['a=1', 'b=2'], z: '3' }))
      expect(rawHeaders.slice(2, 6)).deep.equal(['cookie', 'a=1; b=2', 'z', '3'])
    })

    it('limits joined cookies by the size limit of the head, and not by that of a line', async () => {
      await restart({ limits: { fieldLineBytesMax: 400, headBytesMax: 2000 } })
      forward()
      const withCookies = (count: number) =>
        requestHttp2(session, { cookie: Array(count).fill(`a=${'b'.repeat(300)}`) })
      expect(await withCookies(5)).include({ status: 200 })
      expect(await withCookies(7)).include({ status: model.isApi ? 431 : 400 })
    })

    it("keeps the client's host with preserve_host, and removes te", async () => {
      forward({ preservesHost: true })
      const { headers } = seen(await requestHttp2(session, { te: 'trailers' }))
      // A route passes `TE: trailers` on, as Kong 3 does.
      expect([headers.host, headers.te]).deep.equal(['test', model.isApi ? undefined : 'trailers'])
    })

    it('forwards body, Content-Length and trailers of an HTTP/2 request', async () => {
      forward({ streamsBodies: true })
      const sized = seen(await requestHttp2(session, { ':method': 'POST', 'content-length': 5 }, 'hello'))
      expect(sized).include({ body: 'hello' })
      expect(sized.headers).include({ 'content-length': '5' })
      const stream = session.request(
        { ':authority': 'test', ':path': '/', ':method': 'POST', trailer: 'x-sum' },
        { waitForTrailers: true },
      )
      stream.on('wantTrailers', () => stream.sendTrailers({ 'x-sum': '7' }))
      stream.end('hello')
      const chunked = seen(await readHttp2Response(stream))
      expect(chunked).include({ body: 'hello' })
      expect(chunked.headers).include({ 'transfer-encoding': 'chunked' })
      expect(chunked.trailers).deep.equal({ 'x-sum': '7' })
    })

    it('sends 100 Continue once the upstream wants the body', async () => {
      forward()
      const { informed } = await requestHttp2(session, { ':method': 'POST', expect: '100-continue' }, 'x')
      expect(informed).deep.equal([100])
      const other = await requestHttp2(
        session,
        { ':method': 'POST', ':authority': 'none', expect: '100-continue' },
        'x',
      )
      expect(other).include({ status: 404 })
      expect(other.informed).deep.equal([])
    })
  })

  describe('HTTP/2 response', () => {
    it('sends no body after HEAD, 204 and 304, whatever their Content-Length', async () => {
      forward()
      for (const [method, status] of [['HEAD', 200] as const, ['GET', 204] as const, ['GET', 304] as const]) {
        upstream.answer = (_request, response) => {
          response.writeHead(status, status === 204 ? {} : { 'Content-Length': '5' })
          response.end()
        }
        const answered = await requestHttp2(session, { ':method': method })
        expect(answered).include({ status, body: '', code: 0 })
        expect(answered.headers['content-length']).equal(status === 204 ? undefined : '5')
      }
    })

    it('sends all header fields of a response, also repeated ones, and trailers', async () => {
      forward()
      upstream.answer = (_request, response) => {
        response.writeHead(200, {
          'Set-Cookie': ['a=1', 'b=2'],
          Trailer: 'X-Sum',
          Connection: 'X-Gone',
          'X-Gone': '1',
        })
        response.write('hello')
        response.addTrailers({ 'X-Sum': '7' })
        response.end()
      }
      const answered = await requestHttp2(session, model.isApi ? {} : { te: 'trailers' })
      expect(answered).include({ body: 'hello' })
      expect(answered.headers['set-cookie']).deep.equal(['a=1', 'b=2'])
      expect(answered.headers).include({ trailer: 'X-Sum' }).and.not.have.property('x-gone')
      expect(answered.trailers).deep.equal({ 'x-sum': '7' })
    })

    it('forwards informational responses', async () => {
      forward()
      upstream.answer = (_request, response) => {
        response.writeEarlyHints({ link: '</a>; rel=preload' })
        response.end('hello')
      }
      expect((await requestHttp2(session)).informed).deep.equal([103])
    })

    for (const status of [102, 103])
      it(`removes the Content-Length of a ${status}, for which clients would reset the stream`, async () => {
        forward()
        upstream.answer = (request, response) => {
          request.socket.write(`HTTP/1.1 ${status} Soon\r\nContent-Length: 0\r\n\r\n`)
          response.end('hello')
        }
        expect(await requestHttp2(session)).deep.include({ informed: [status], status: 200 })
      })

    it('sends its own responses like over HTTP/1.1', async () => {
      forward()
      const fields = ({
        headers: {
          date,
          connection,
          'keep-alive': _,
          'x-kong-request-id': id,
          'x-kong-response-latency': ms,
          ...rest
        },
      }: Pick<Http2Response, 'headers'>) => rest
      const headers = ['Host', 'none']
      const before = await ask(port(), '/x', { headers, ...(isEncrypted && { tls: {} }) })
      const now = await requestHttp2(session, { ':authority': 'none', ':path': '/x' })
      const page = ({ status, body, headers }: Pick<Http2Response, 'status' | 'body' | 'headers'>) => [
        status,
        body.replace(String(headers['x-kong-request-id']), ''),
      ]
      expect(page(now)).deep.equal(page(before))
      expect(fields(now)).deep.equal(fields(before))
    })

    it('sends a response before the end of an upload that it does not need', async () => {
      forward().addPlugin('key-auth', { key_names: ['apikey'] })
      const stream = session.request({ ':authority': 'test', ':path': '/', ':method': 'POST' })
      // The upload exceeds a stream's window, so it could never be sent completely.
      stream.write(Buffer.alloc(1024 * 1024))
      const answered = await readHttp2Response(stream)
      expect(answered).include({ status: 401, code: 0 })
      expect(upstream.requests).equal(0)
      await eventually(() => expect(count('waiting')).equal(1))
      expect(await requestHttp2(session)).include({ status: 401 })
    })
  })

  describe('HTTP/2 streams', () => {
    it('streams both ways at once, for many requests on one connection', async () => {
      forward()
      upstream.answer = (request, response) => request.pipe(response)
      const body = Buffer.alloc(1024 * 1024, 'troop')
      const all = Array.from({ length: 8 }, () => requestHttp2(session, { ':method': 'POST' }, body))
      for (const answered of await Promise.all(all)) expect(answered.body === body.toString()).equal(true)
      expect(count('accepted')).equal(1)
      expect(open()).deep.equal([1, 0, 0, 1])
    })

    it('pauses an upload for a slow upstream, without delaying other requests @slow', async () => {
      forward()
      const taken = Promise.withResolvers<void>()
      upstream.answer = (request, response) => {
        if (request.method === 'GET') response.end('quick')
        else void taken.promise.then(() => request.resume().on('end', () => response.end('slow')))
      }
      const stream = session.request({ ':authority': 'test', ':path': '/', ':method': 'POST' })
      const slow = readHttp2Response(stream)
      const size = 32 * 1024 * 1024
      stream.end(Buffer.alloc(size))
      expect((await requestHttp2(session)).body).equal('quick')
      expect(stream.bufferSize).greaterThan(size / 2)
      taken.resolve()
      expect((await slow).body).equal('slow')
    })

    it('pauses a response for a slow client @slow', async () => {
      forward({ streamsBodies: true })
      let written = 0
      const size = 64 * 1024 * 1024
      const chunk = Buffer.alloc(64 * 1024)
      const stopped = Promise.withResolvers<void>()
      upstream.answer = (_request, response) => {
        const more = () => {
          while (written < size) {
            written += chunk.length
            if (!response.write(chunk)) {
              stopped.resolve()
              return
            }
          }
          response.end()
        }
        response.on('drain', more)
        more()
      }
      const stream = session.request({ ':authority': 'test', ':path': '/' })
      await nextEvent(stream, 'response')
      await stopped.promise
      expect((await requestHttp2(session, { ':authority': 'none' })).status).equal(404)
      expect(written).lessThan(size / 2)
      let read = 0
      for await (const piece of stream) read += (piece as Buffer).length
      expect(read).equal(size)
    })
  })

  describe('aborted HTTP/2 streams', () => {
    it('aborts only the upstream request whose stream the client resets', async () => {
      forward()
      const arrived = Promise.withResolvers<void>()
      const aborted = Promise.withResolvers<void>()
      upstream.answer = (request, response) => {
        if (request.url === '/quick') {
          response.end('quick')
          return
        }
        response.on('close', () => aborted.resolve())
        arrived.resolve()
      }
      const stream = session.request({ ':authority': 'test', ':path': '/slow' })
      await arrived.promise
      stream.close(8)
      await aborted.promise
      expect((await gateway.record()).response).include({ status: 499 })
      expect(await requestHttp2(session, { ':path': '/quick' })).include({ body: 'quick' })
      expect(open()).deep.equal([1, 0, 0, 1])
    })

    it('aborts the upstream request if the client resets its stream within the body', async () => {
      forward({ streamsBodies: true })
      const arrived = Promise.withResolvers<void>()
      const aborted = Promise.withResolvers<boolean>()
      upstream.answer = (request) => {
        request.once('data', () => arrived.resolve())
        request.on('close', () => aborted.resolve(request.complete))
      }
      // Without waitForTrailers, the client would end its body before it resets the stream.
      const stream = session.request(
        { ':authority': 'test', ':path': '/', ':method': 'POST' },
        { waitForTrailers: true },
      )
      stream.on('error', () => {})
      stream.write('some of it')
      await arrived.promise
      stream.close(8)
      expect(await aborted.promise).equal(false)
    })

    it('resets a stream with INTERNAL_ERROR if the upstream aborts the response', async () => {
      forward()
      upstream.answer = (_request, response) => {
        response.writeHead(200, { 'Content-Length': '10' })
        response.write('hello', () => response.destroy())
      }
      expect(await requestHttp2(session)).include({ status: 200, body: 'hello', code: 2 })
      upstream.answer = undefined
      expect(await requestHttp2(session)).include({ status: 200, code: 0 })
    })

    it('aborts all upstream requests of a client that disconnects', async () => {
      forward()
      let closed = 0
      upstream.answer = (_request, response) => void response.on('close', () => closed++)
      for (let i = 0; i < 5; i++) void requestHttp2(session, { ':path': `/${i}` })
      await eventually(() => expect(upstream.requests).equal(5))
      session.destroy()
      await eventually(() => expect(closed).equal(5))
      await eventually(() => expect(count('active')).equal(0))
      expect(open()).deep.equal([0, 0, 0, 0])
    })
  })

  describe('HTTP/2 limits', () => {
    const refusals = () => new ProxyCounters(gateway.counters).rejections

    it('rejects streams above the limit of a connection', async () => {
      await restart({ limits: { streamsMax: 3 } })
      forward()
      const settings = session.remoteSettings
      expect(settings.maxConcurrentStreams).equal(3)
      let most = 0
      let now = 0
      upstream.answer = (_request, response) => {
        most = Math.max(most, ++now)
        setImmediate(() => response.end('x', () => now--))
      }
      const all = await Promise.all(Array.from({ length: 20 }, () => requestHttp2(session)))
      expect(all.every(({ status }) => status === 200)).equal(true)
      expect(most).within(1, 3)
    })

    it('rejects streams above the limit of the listener, so that clients can repeat them', async () => {
      await restart({ limits: { connectionsMax: 2 } })
      forward()
      const answers: (() => void)[] = []
      upstream.answer = (_request, response) => void answers.push(() => response.end('x'))
      const first = [requestHttp2(session), requestHttp2(session)]
      await eventually(() => expect(answers.length).equal(2))
      expect(await requestHttp2(session)).include({ status: 0, code: 7 })
      for (const answer of answers) answer()
      await Promise.all(first)
      upstream.answer = undefined
      expect(await requestHttp2(session)).include({ status: 200 })
    })

    it('closes an idle HTTP/2 connection with GOAWAY', async () => {
      await restart({ limits: { idleMs: 100 } })
      forward()
      await requestHttp2(session)
      const [code] = await nextEvent(session, 'goaway')
      expect(code).equal(0)
      await eventually(() => expect(count('active')).equal(0))
    })

    it('closes an HTTP/2 connection that never sends a request', async () => {
      await restart({ limits: { headMs: 100 } })
      const socket = await connectSilentClient()
      await nextEvent(socket.resume(), 'close')
      await eventually(() => expect(count('active')).equal(0))
    })

    it('responds with 408 to a stalled upload, and keeps the HTTP/2 connection', async () => {
      const still = { graceMs: 200, bytesPerSecond: 0 }
      await restart({ limits: { upload: still } })
      forward()
      const stream = session.request({ ':authority': 'test', ':path': '/', ':method': 'POST' })
      stream.write('some')
      expect(await readHttp2Response(stream)).include({ status: 408 })
      expect(refusals()).include({ 'slow-upload': 1 })
      expect(await requestHttp2(session)).include({ status: 200 })
    })

    it('resets the stream of a response that the client does not read, and keeps the connection', async () => {
      await restart({ limits: { download: { graceMs: 200, bytesPerSecond: 0 } } })
      forward()
      upstream.answer = ({ url }, response) => response.end(Buffer.alloc(url === '/' ? 5 : 8 * 1024 * 1024))
      const stream = session.request({ ':authority': 'test', ':path': '/large' })
      stream.on('error', () => {})
      const [headers] = await nextEvent(stream, 'response')
      expect(headers).include({ ':status': 200 })
      await new Promise<void>((resolve) => stream.once('close', resolve))
      expect(stream.rstCode).equal(2)
      expect(refusals()).include({ 'slow-download': 1 })
      expect(await requestHttp2(session)).include({ status: 200 })
    })
  })

  describe('HTTP/2 shutdown', () => {
    it('completes open requests in a drain, and reports the last stream in GOAWAY', async () => {
      forward()
      const answers: (() => void)[] = []
      upstream.answer = (_request, response) => void answers.push(() => response.end('x'))
      const goodbyes: [code: number, last: number][] = []
      session.on('goaway', (code, last) => goodbyes.push([code, last]))
      const first = requestHttp2(session)
      await eventually(() => expect(answers.length).equal(1))
      const drained = inbound().drain()
      await eventually(() => expect(goodbyes.length).equal(2))
      expect(goodbyes).deep.equal([
        [0, 2 ** 31 - 1],
        [0, 1],
      ])
      answers[0]?.()
      expect(await first).include({ status: 200, body: 'x' })
      await drained
      expect(open()).deep.equal([0, 0, 0, 0])
    })

    it('sends GOAWAY with the next request once keep-alive has ended, also on new connections', async () => {
      forward()
      inbound().endKeepAlive()
      for (const client of [session, await connectClient()]) {
        const goodbye = nextEvent(client, 'goaway')
        expect(await requestHttp2(client)).include({ status: 200 })
        expect((await goodbye).slice(0, 2)).deep.equal([0, 1])
        await until(() => client.destroyed)
      }
    })

    it('tells an idle client at once which request was the last, so that it can repeat later ones', async () => {
      await requestHttp2(session)
      const goodbyes: [code: number, last: number][] = []
      session.on('goaway', (code, last) => goodbyes.push([code, last]))
      await inbound().drain()
      await until(() => session.destroyed)
      expect(goodbyes).deep.equal([[0, 1]])
    })

    it('does not wait for an idle client that never responds @slow', async () => {
      const socket = await connectSilentClient()
      await eventually(() => expect(count('active')).equal(2))
      session.destroy()
      await inbound().drain()
      expect(count('active')).equal(0)
      socket.destroy()
    })

    it('aborts HTTP/2 requests after the grace period of a stop', async () => {
      await restart({ graceMs: 50 })
      forward()
      upstream.answer = () => {}
      const waiting = requestHttp2(session)
      await eventually(() => expect(upstream.requests).equal(1))
      await inbound().stop()
      expect(await waiting).include({ status: 0 })
      expect((await gateway.record()).response).include({ status: 499 })
    })
  })
}
