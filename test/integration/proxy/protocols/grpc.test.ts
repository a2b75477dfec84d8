// gRPC through the gateway, on real sockets: a client and a server of @grpc/grpc-js at its ends.
import {
  constants,
  createServer as createHttp2Server,
  type Http2Server,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { status } from '@grpc/grpc-js'
import { expect } from 'chai'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { HostResolver } from '../../../../src/proxy/outbound/host-resolver.ts'
import { UpstreamTlsContext } from '../../../../src/proxy/outbound/upstream-tls-context.ts'
import { type Counter, ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { certificate } from '../../../support/network/certificate.ts'
import { deafServer } from '../../../support/network/deaf-server.ts'
import { freeAddress, freePort } from '../../../support/network/free-port.ts'
import { TcpProxy } from '../../../support/network/tcp-proxy.ts'
import { TestGateway, type TestGatewayOptions } from '../../../support/proxy/gateway.ts'
import { GrpcClient, GrpcServer, tlsCredentials } from '../../../support/proxy/grpc-server.ts'
import { connectHttp2, requestHttp2 } from '../../../support/proxy/http2-client.ts'
import { type Forwarding, forRoutesAndApis, type Subject } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'
import { eventually, nextEvent, until } from '../../../support/wait.ts'

forRoutesAndApis('gRPC through the gateway', (model) => {
  let server: GrpcServer
  let gateway: TestGateway
  let client: GrpcClient

  beforeEach(async () => {
    server = await new GrpcServer().start(undefined, await freeAddress())
    gateway = await new TestGateway().start()
    client = new GrpcClient(gateway.tlsPort)
  })

  afterEach(async () => {
    client.close()
    server.stop()
    await gateway.stop()
  })

  async function restart(options: TestGatewayOptions): Promise<void> {
    client.close()
    await gateway.stop()
    gateway = await new TestGateway(options).start()
    client = new GrpcClient(gateway.tlsPort)
  }

  function forward(forwarding: Partial<Forwarding> = {}): Subject {
    const url = `grpc://127.0.0.1:${server.port}`
    const subject = model.forward(gateway, { host: 'test', url, ...forwarding })
    subject.addPlugin('recorder')
    return subject
  }

  const count = (counter: Counter) => new ProxyCounters(gateway.counters).get(counter)

  describe('gRPC calls', () => {
    if (!model.isApi)
      it('ends a call with UNAVAILABLE if the service is down, and with UNIMPLEMENTED without a route', async () => {
        const service = gateway.add('services', {
          protocol: 'grpc',
          host: '127.0.0.1',
          port: await freePort(),
        })
        gateway.add('routes', { paths: ['/other'], service: service.id as string })
        expect((await client.one('one', 'hello')).code).equal(status.UNIMPLEMENTED)
        gateway.add('routes', { paths: ['/test.Echo'], service: service.id as string })
        expect((await client.one('one', 'hello')).code).equal(status.UNAVAILABLE)
      })

    if (!model.isApi)
      it('ends a call with NOT_FOUND if a plugin of its route responds with 404', async () => {
        const route = gateway.add('routes', { paths: ['/test.Echo'] }).id as string
        const config = { status_code: 404, message: 'No such order' }
        gateway.add('plugins', { name: 'request-termination', route, enabled: true, config })
        expect((await client.one('one', 'hello')).code).equal(status.NOT_FOUND)
      })

    it('forwards a unary call, with metadata in both directions', async () => {
      forward()
      const told = await client.one('one', 'hello', { 'x-answer': 'yes', 'x-asked': 'a' })
      expect(told).include({ message: 'hello', code: status.OK })
      expect(told.headers?.get('x-header')).deep.equal(['yes'])
      expect(told.headers?.get('x-bytes-bin')).deep.equal([Buffer.from([0, 255])])
      expect(told.headers?.get('via')).deep.equal([model.isApi ? 'troop/1.2.3' : '2 troop/1.2.3'])
      expect(told.trailers.get('x-trailer')).deep.equal(['after'])
      expect(server.calls[0]?.get('x-asked')).deep.equal(['a'])
      expect(server.calls[0]?.get('x-forwarded-proto')).deep.equal(['https'])
      const { request, response } = await gateway.record()
      expect(request).include({ method: 'POST', uri: '/test.Echo/one' })
      expect(response).include({ status: 200 })
    })

    it('forwards a client stream and a server stream', async () => {
      forward()
      const messages: string[] = []
      for await (const message of client.many(500)) messages.push(String(message))
      expect(messages).deep.equal(Array.from({ length: 500 }, (_, i) => `${i}`))
      expect(await client.collect(Array.from({ length: 100 }, () => Buffer.alloc(10_000)))).equal('1000000')
    })

    it('forwards a bidirectional stream, message by message', async () => {
      forward()
      const call = client.both()
      for (const message of ['one', 'two', 'three']) {
        call.write(Buffer.from(message))
        expect(String((await nextEvent(call, 'data'))[0])).equal(`told ${message}`)
      }
      call.end()
      const [{ code }] = await nextEvent(call.resume(), 'status')
      expect(code).equal(status.OK)
    })

    it('forwards a large message @slow', async () => {
      forward()
      const message = Buffer.alloc(16 * 1024 * 1024, 'troop')
      const told = await client.one('one', message)
      expect(told.message === message.toString()).equal(true)
    })

    it('forwards an error status with its message', async () => {
      forward()
      const told = await client.one('fail', 'x')
      expect(told).include({ code: status.FAILED_PRECONDITION, details: 'nö: 100 %' })
    })

    it('forwards the status of an unknown method', async () => {
      forward()
      expect(await client.one('nobody', 'x')).include({ code: status.UNIMPLEMENTED })
      expect((await gateway.record()).response).include({ status: 200 })
    })

    it('forwards a call to a server with TLS', async () => {
      const secure = await new GrpcServer().start(tlsCredentials())
      await restart({
        outbound: { tlsContext: new UpstreamTlsContext({ authorities: certificate, verify: true }) },
      })
      forward({ url: `grpcs://localhost:${secure.port}` })
      expect(await client.one('one', 'hello')).include({ message: 'hello', code: status.OK })
      secure.stop()
    })
  })

  describe('gRPC calls that do not end', () => {
    it('cancels a call at the server after its deadline @slow', async () => {
      forward()
      const told = await client.one('wait', 'x', {}, { deadline: Date.now() + 2000 })
      expect(told).include({ code: status.DEADLINE_EXCEEDED })
      await eventually(() => expect(server.cancelled).equal(1))
      expect((await gateway.record()).response).include({ status: 499 })
    })

    it('cancels a call at the server when the client cancels it', async () => {
      forward()
      const told = client.one('wait', 'x', {}, {}, (call) => {
        void eventually(() => expect(server.calls.length).equal(1)).then(() => call.cancel())
      })
      expect(await told).include({ code: status.CANCELLED })
      await eventually(() => expect(server.cancelled).equal(1))
    })

    it('responds with DEADLINE_EXCEEDED if the server is silent', async () => {
      await restart({ outbound: { timeouts: { readMs: 200 } } })
      forward()
      expect(await client.one('wait', 'x')).include({ code: status.DEADLINE_EXCEEDED })
      expect((await gateway.record()).response).include({ status: 504 })
      expect(await client.one('one', 'x')).include({ code: status.OK })
    })

    it('responds with UNAVAILABLE if the server disconnects', async () => {
      forward()
      const told = client.one('wait', 'x')
      await eventually(() => expect(server.calls.length).equal(1))
      server.stop()
      expect((await told).code).equal(status.UNAVAILABLE)
      expect((await gateway.record()).response).include({ status: 502 })
      expect(await client.one('one', 'x')).include({ code: status.UNAVAILABLE })
    })
  })

  describe('gRPC errors of the gateway', () => {
    it('sends errors as gRPC status with message, and logs and counts their HTTP status', async () => {
      forward().addPlugin('key-auth', { key_names: ['apikey'] })
      const told = await client.one('one', 'x')
      expect(told).include({
        code: status.UNAUTHENTICATED,
        details: model.isApi ? 'No API Key found in headers, body or querystring' : 'Unauthenticated',
      })
      expect(told.trailers.get('www-authenticate')).have.length(1)
      expect((await gateway.record()).response).include({ status: 401 })
      expect(await client.one('one', 'x', { apikey: 'wrong' })).include({
        code: model.isApi ? status.PERMISSION_DENIED : status.UNAUTHENTICATED,
      })
      model.addKeyHolder(gateway, 'jan', 'right')
      expect(await client.one('one', 'x', { apikey: 'right' })).include({ code: status.OK })
      expect(server.calls[0]?.get('x-consumer-username')).deep.equal(['jan'])
    })

    it('sends an error as a single header frame', async () => {
      forward({ host: 'other' })
      const session = await connectHttp2(gateway.tlsPort)
      const headers = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' }
      const answered = await requestHttp2(session, headers, 'x')
      session.destroy()
      expect(answered).include({ status: 200, body: '', trailers: undefined })
      expect(answered.headers).include({
        'content-type': 'application/grpc',
        'grpc-status': '12',
        'grpc-message': model.isApi ? 'API not found with these values' : 'Unimplemented',
      })
      expect(answered.headers['content-length']).equal(undefined)
    })

    it('responds with 426 to HTTP/1.1 clients, and forwards other HTTP/2 requests', async () => {
      forward()
      const told = await ask(gateway.tlsPort, '/', { tls: {} })
      // A route that is not limited to gRPC forwards the request, and the server rejects it.
      expect([told.status, told.body, told.headers.upgrade]).deep.equal(
        model.isApi ? [426, '{"message":"Please use HTTP2 protocol"}\n', 'HTTP/2'] : [415, '', undefined],
      )
      const session = await connectHttp2(gateway.tlsPort)
      expect(await requestHttp2(session, { ':method': 'POST' }, 'x')).include({ status: 415 })
      session.destroy()
    })

    it('reports an upstream that only speaks HTTP/1.1', async () => {
      const plain = await new Upstream().start()
      forward({ url: plain.url.replace('http', 'grpc') })
      expect(await client.one('one', 'x')).include({ code: status.UNAVAILABLE })
      expect((await gateway.record()).response).include({ status: 502 })
      await plain.stop()
    })
  })

  describe('connections to a gRPC server', () => {
    it('shares a connection between calls, and closes it when idle @slow', async () => {
      await restart({ outbound: { idleMs: 100, timeouts: { readMs: 400 } } })
      forward()
      const calls = Array.from({ length: 20 }, () => client.one('one', 'x'))
      for (const told of await Promise.all(calls)) expect(told.code).equal(status.OK)
      expect([count('upstreamOpened'), count('upstreamReused')]).deep.equal([1, 19])
      expect([count('upstreamOpen'), count('upstreamInUse')]).deep.equal([1, 0])
      await eventually(() => expect(count('upstreamOpen')).equal(0))
    })

    it('closes an idle connection although the server never closes its side', async () => {
      await restart({ outbound: { idleMs: 100, timeouts: { sendMs: 100 } } })
      const relay = await TcpProxy.to('127.0.0.1', server.port)
      forward({ url: `grpc://127.0.0.1:${relay.port}` })
      expect(await client.one('one', 'x')).include({ code: status.OK })
      relay.blackHole()
      await eventually(() => expect(count('upstreamOpen')).equal(0)).finally(() => relay.stop())
    })

    it('closes a connection that the server has not accepted in time @slow', async () => {
      await restart({ outbound: { timeouts: { connectMs: 100 } } })
      const deaf = await deafServer()
      forward({ url: `grpc://127.0.0.1:${deaf.port}` })
      expect(await client.one('one', 'x')).include({ code: status.DEADLINE_EXCEEDED })
      await until(() => count('upstreamNotOpened') > 0).finally(() => deaf.stop())
    })

    it('opens another connection after a silent call, until the server responds @slow', async () => {
      const relay = await TcpProxy.to('127.0.0.1', server.port)
      forward({ url: `grpc://127.0.0.1:${relay.port}` })
      expect(await client.one('one', 'x')).include({ code: status.OK })
      relay.blackHole()
      const soon = { deadline: Date.now() + 2000 }
      expect(await client.one('one', 'x', {}, soon)).include({ code: status.DEADLINE_EXCEEDED })
      expect(await client.one('one', 'x')).include({ code: status.OK })
      expect(count('upstreamOpened')).equal(2)
      await relay.stop()
    })

    it('opens another connection if the first attempt gets no response', async () => {
      const sockets: Socket[] = []
      const relay = createServer((socket) => {
        if (sockets.push(socket) > 1) {
          const behind = connect(server.port, '127.0.0.1')
          socket.pipe(behind).pipe(socket)
          socket.once('close', () => behind.destroy())
        }
      })
      relay.listen(0, '127.0.0.1')
      await nextEvent(relay, 'listening')
      await restart({ outbound: { timeouts: { connectMs: 1000 } } })
      forward({ url: `grpc://127.0.0.1:${(relay.address() as AddressInfo).port}` })
      expect(await client.one('one', 'x')).include({ code: status.OK })
      expect(sockets).length(2)
      for (const socket of sockets) socket.destroy()
      relay.close()
    })

    it('reuses a connection after a timed out call if the server responds', async () => {
      forward()
      for (let i = 1; i <= 3; i++) {
        const told = client.one('wait', 'x', {}, {}, (call) => {
          void eventually(() => expect(server.calls.length).equal(i)).then(() => call.cancel())
        })
        expect(await told).include({ code: status.CANCELLED })
        await eventually(() => expect(server.cancelled).equal(i))
      }
      expect(await client.one('one', 'x')).include({ code: status.OK })
      // A call that arrives before the server has responded gets another connection.
      expect(count('upstreamOpened')).most(2)
    })

    it('replaces a connection at its maximum age with a connection to the next address, while its calls continue @slow', async () => {
      const other = await new GrpcServer().start(undefined, `127.0.0.2:${server.port}`)
      let lookups = 0
      const resolver = new HostResolver({ clock: fairClock })
      resolver.resolve = async () => [{ address: `127.0.0.${1 + (lookups++ % 2)}`, family: 4 }]
      resolver.resolveServices = async () => []
      await restart({
        outbound: { resolver, ageMs: 200, timeouts: { readMs: 5000 } },
      })
      forward({ url: `grpc://several.test:${server.port}` })
      const call = client.both()
      call.write(Buffer.from('one'))
      await nextEvent(call, 'data')
      await until(async () => {
        expect(await client.one('one', 'x')).include({ code: status.OK })
        return other.calls.length > 0
      })
      call.write(Buffer.from('two'))
      expect(String((await nextEvent(call, 'data'))[0])).equal('told two')
      call.end()
      expect((await nextEvent(call.resume(), 'status'))[0]).include({ code: status.OK })
      other.stop()
    })
  })

  describe('gRPC calls that the server did not process', () => {
    let http2Server: Http2Server
    let sessions: ServerHttp2Session[]
    let bodies: string[]

    /** @param refuse  is called once a call has fully arrived, and decides whether the server refuses it */
    async function startServer(
      refuse: (stream: ServerHttp2Stream) => boolean,
      settings = {},
    ): Promise<Subject> {
      sessions = []
      bodies = []
      http2Server = createHttp2Server({ settings })
      http2Server.on('session', (session) => sessions.push(session))
      http2Server.on('stream', async (stream) => {
        stream.on('error', () => {})
        let body = ''
        for await (const chunk of stream) body += String(chunk)
        bodies.push(body)
        if (refuse(stream)) return
        const head = { ':status': 200, 'content-type': 'application/grpc' }
        stream.respond(head, { waitForTrailers: true })
        stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }))
        stream.end(body)
      })
      http2Server.listen(0, '127.0.0.1')
      await nextEvent(http2Server, 'listening')
      return forward({ url: `grpc://127.0.0.1:${(http2Server.address() as AddressInfo).port}` })
    }

    afterEach(() => {
      for (const session of sessions) session.destroy()
      http2Server.close()
    })

    it('retries a call that the server did not process, with its message', async () => {
      await startServer((stream) => {
        if (bodies.length > 1) return false
        stream.close(constants.NGHTTP2_REFUSED_STREAM)
        return true
      })
      expect(await client.one('one', 'hello')).include({ code: status.OK, message: 'hello' })
      expect(bodies).deep.equal(['\0\0\0\0\x05hello', '\0\0\0\0\x05hello'])
    })

    it('passes on the status of a response that has a length', async () => {
      await startServer((stream) => {
        stream.respond({ 'content-type': 'application/grpc', 'content-length': 6 }, { waitForTrailers: true })
        stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' })).end('\0\0\0\0\x01x')
        return true
      })
      expect(await client.one('one', 'x')).include({ code: status.OK, message: 'x' })
    })

    it('retries a call on another connection after a GOAWAY, whatever its reason', async () => {
      await startServer(({ session }) => {
        if (bodies.length !== 2) return false
        session?.goaway(constants.NGHTTP2_ENHANCE_YOUR_CALM, 1)
        return true
      })
      expect(await client.one('one', 'first')).include({ code: status.OK })
      expect(await client.one('one', 'hello')).include({ code: status.OK, message: 'hello' })
      expect(sessions).length(2)
    })

    it('retries a call whose connection closes before anything is written', async () => {
      let calls = 0
      const sockets: Socket[] = []
      const closing = definePlugin({
        name: 'closing',
        phases: {
          async access() {
            if (++calls === 1) return undefined
            // Data that is written now waits for the next event loop iteration, which first detects that the
            // server has closed.
            await nextTurn()
            for (const socket of sockets) socket.resetAndDestroy()
            return undefined
          },
        },
      })
      await restart({ plugins: [closing] })
      const subject = await startServer(() => false)
      http2Server.on('connection', (socket) => sockets.push(socket))
      subject.addPlugin('closing')
      for (const message of ['first', 'hello'])
        expect(await client.one('one', message)).include({ code: status.OK, message })
      expect([sockets.length, bodies.length]).deep.equal([2, 2])
    })

    it('fails a call after three refused attempts, or after one if its message is large', async () => {
      await startServer((stream) => {
        stream.close(constants.NGHTTP2_REFUSED_STREAM)
        return true
      })
      expect(await client.one('one', 'hello')).include({ code: status.UNAVAILABLE })
      expect(bodies).length(3)
      expect(await client.one('one', Buffer.alloc(100_000))).include({ code: status.UNAVAILABLE })
      expect(bodies).length(4)
    })

    it("opens as many connections as calls need at the server's stream limit", async () => {
      await startServer(() => false, { maxConcurrentStreams: 10 })
      const all = await Promise.all(Array.from({ length: 30 }, () => client.one('one', 'x')))
      expect(all.filter(({ code }) => code === status.OK)).length(30)
      expect([sessions.length, bodies.length]).deep.equal([3, 30])
    })

    it('opens a large flow-control window for distant servers', async () => {
      await startServer(() => false)
      await client.one('one', 'x')
      expect(sessions[0]?.remoteSettings.initialWindowSize).equal(2 * 1024 * 1024)
      expect(sessions[0]?.state.remoteWindowSize).greaterThan(8 * 1024 * 1024)
    })
  })
})
