// Tests a worker at its connection limit, over real sockets: which requests are shed, and which connections
// are closed to free a slot.
import type { ServerResponse } from 'node:http'
import net, { type Socket } from 'node:net'
import { expect } from 'chai'
import { explanationLines } from '../../../src/cli/explain-report.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import {
  evictionSweepMs,
  idleAfterMs,
  lenientIdleAfterMs,
} from '../../../src/proxy/inbound/connection-limit.ts'
import { handshakesMax } from '../../../src/proxy/inbound/handshake-queue.ts'
import { StreamInbound } from '../../../src/proxy/inbound/stream-inbound.ts'
import { type Counter, ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { collect, TestGateway, type TestGatewayOptions } from '../../support/proxy/gateway.ts'
import { connectHttp2, requestHttp2 } from '../../support/proxy/http2-client.ts'
import { api, type Model, route, type Subject } from '../../support/proxy/models.ts'
import { parserPaths } from '../../support/proxy/parser-paths.ts'
import { ask, connect, connectTls, exchange } from '../../support/proxy/raw-http.ts'
import { eventually, nextEvent, until } from '../../support/wait.ts'

describe('a worker at its connection limit', () => {
  let clock: ManualClock
  let upstream: Upstream
  let gateway: TestGateway
  let sick: Subject
  let held: ServerResponse[]
  let cleanups: (() => unknown)[]

  async function start(connectionsMax: number, options: TestGatewayOptions = {}, model: Model = route) {
    gateway = await new TestGateway({ clock, limits: { connectionsMax }, reserve: 8, ...options }).start()
    model.forward(gateway, { path: '/well', url: upstream.url })
    sick = model.forward(gateway, { path: '/sick', url: upstream.url })
  }

  beforeEach(async () => {
    clock = new ManualClock()
    held = []
    cleanups = []
    upstream = await new Upstream().start()
    upstream.answer = ({ url }, response) => void (url === '/well' ? response.end() : held.push(response))
  })
  afterEach(async () => {
    for (const cleanUp of cleanups) await cleanUp()
    await until(() => count('active') === 0 && count('open') === 0)
    for (const subjects of Object.values(gateway.subjects))
      expect(subjects.of('').requests).to.eql({ waiting: 0, responding: 0 })
    await gateway.stop()
    await upstream.stop()
  })

  const counters = () => new ProxyCounters(gateway.counters)
  const count = (counter: Counter) => counters().get(counter)
  const get = (path: string) => `GET ${path} HTTP/1.1\r\nHost: test\r\n\r\n`
  const upload = 'POST /sick HTTP/1.1\r\nHost: test\r\nContent-Length: 9\r\n\r\na'
  const becomeIdle = () => clock.advance(lenientIdleAfterMs + 2 * evictionSweepMs)

  function keep(socket: Socket): Socket {
    cleanups.unshift(() => socket.destroy())
    return socket.on('error', () => {}).resume()
  }

  /** Resolves once the gateway has accepted the connection. */
  async function open(text = '', port = gateway.port): Promise<Socket> {
    const before = count('accepted')
    const socket = keep(net.connect({ host: '127.0.0.1', port, allowHalfOpen: text === upload }))
    socket.write(text)
    await until(() => count('accepted') > before)
    return socket
  }

  async function fill(requests: number, text = get('/sick')): Promise<void> {
    const before = count('requests')
    for (let i = 0; i < requests; i++) await open(text)
    await eventually(() => expect(count('requests')).to.equal(before + requests))
  }

  async function askOn(socket: Socket, text = get('/well')): Promise<string> {
    socket.write(text)
    return String((await nextEvent(socket, 'data'))[0])
  }

  function streamEvents(): void {
    upstream.answer = ({ url }, response) => void (url === '/well' ? response.end() : response.write('event'))
  }

  /** Opens event streams of the unhealthy service on one HTTP/2 connection. */
  async function openStreams(streams: number) {
    streamEvents()
    const session = await connectHttp2(gateway.port, null)
    cleanups.push(() => session.destroy())
    for (let i = 0; i < streams; i++) {
      const stream = session.request({ ':path': '/sick' }).on('error', () => {})
      expect((await nextEvent(stream, 'response'))[0]).to.include({ ':status': 200 })
    }
    return session
  }

  async function openStreamListener(isEncrypted: boolean): Promise<number> {
    const { connectionLimit, counters } = gateway
    const inbound = new StreamInbound({
      limits: {},
      handler: gateway.gateway.handleStream,
      clock,
      logger: collect([]),
      counters,
      connectionLimit,
      ...(isEncrypted && { tls: { pair: { certificate, key: certificateKey }, policy: undefined } }),
    })
    cleanups.push(() => inbound.stop())
    return (await inbound.start({ host: '127.0.0.1', port: 0 })).port
  }

  /** Returns the port of a listener that leads to the upstream. */
  async function addStreamRoute(protocol: 'tcp' | 'tls'): Promise<number> {
    const port = await openStreamListener(protocol === 'tls')
    const service = gateway.add('services', { protocol: 'tcp', host: '127.0.0.1', port: upstream.port })
    gateway.add('routes', { protocols: [protocol], destinations: [{ port }], service: service.id as string })
    return port
  }

  function openWebSocket(): Promise<Socket> {
    const upgrade = 'Connection: Upgrade\r\nUpgrade: websocket\r\n'
    upstream.answer = (_request, { socket }) =>
      void socket?.write(`HTTP/1.1 101 Switching Protocols\r\n${upgrade}\r\n`)
    return open(`GET /sick HTTP/1.1\r\nHost: test\r\n${upgrade}\r\n`)
  }

  /** A plugin whose `access` and `preread` wait until the test ends. */
  function hangingPlugin() {
    const { promise, resolve } = Promise.withResolvers<undefined>()
    const calls = { count: 0 }
    const wait = () => {
      calls.count++
      return promise
    }
    cleanups.push(() => resolve(undefined))
    const phases = { access: wait, preread: wait }
    return { calls, plugin: definePlugin({ name: 'hanging', streams: 'guards', phases }) }
  }

  describe('sheds', () => {
    for (const model of [route, api])
      it(`the excess requests of a hanging ${model.subject}, logs it, and serves other requests`, async () => {
        await start(4, {}, model)
        sick.addPlugin('recorder')
        await fill(4)
        const response = await exchange(gateway.port, get('/sick'))
        expect(response)
          .to.match(/^HTTP\/1.1 503 /)
          .and.include('Connection: close')
          .and.include('Retry-After: 1')
        expect((await gateway.record()).response).to.include({ status: 503 })
        expect((await ask(gateway.port, '/well')).status).to.equal(200)
        await eventually(() => expect(count('open')).to.equal(4))
        const counts = gateway.subjects[model.isApi ? 'api' : 'service'].of('')
        expect([count('shed'), counts.shed, counts.requests]).to.eql([1, 1, { waiting: 4, responding: 0 }])
        const [record] = gateway.refusals.take()
        expect(`${record?.reason} by ${record?.crowded_by}`).to.match(/^shed by (service|API) ./)
      })

    for (const [hanging, healthy] of [
      ['always', 'never'],
      ['never', 'always'],
    ] as const)
      it(`only the ${hanging === 'always' ? 'canary' : 'original'} if that variant hangs`, async () => {
        await start(4)
        const config = { upstream_uri: '/new', percentage: 10, canary_by_header_name: 'canary' }
        sick.addPlugin('canary', await route.complete('canary', config))
        upstream.answer = ({ headers }, response) => void (headers.canary === hanging || response.end())
        await fill(4, `GET /sick HTTP/1.1\r\nHost: test\r\nCanary: ${hanging}\r\n\r\n`)
        const askFor = (variant: string) =>
          ask(gateway.port, '/sick', { headers: ['Host', 'test', 'Canary', variant] })
        expect((await askFor(hanging)).status).to.equal(503)
        expect((await askFor(healthy)).status).to.equal(200)
        gateway.catalog.remove('gateway_plugins', () => true)
        expect((await askFor(healthy)).status).to.equal(hanging === 'always' ? 200 : 503)
      })

    it('only the canary if its limit-conn queue fills the worker', async () => {
      await start(4)
      const config = { upstream_uri: '/new', percentage: 0, canary_by_header_name: 'canary' }
      sick.addPlugin('canary', await route.complete('canary', config))
      sick.addPlugin('limit-conn', await route.complete('limit-conn', { conn: 1, burst: 9 }))
      upstream.answer = ({ headers }, response) => void (headers.canary || response.end())
      await fill(4, 'GET /sick HTTP/1.1\r\nHost: test\r\nCanary: always\r\n\r\n')
      expect((await ask(gateway.port, '/sick')).status).to.equal(200)
      const headers = ['Host', 'test', 'Canary', 'always']
      expect((await ask(gateway.port, '/sick', { headers })).status).to.equal(503)
    })

    it('a service whose waiting requests of both HTTP versions together reach the limit', async () => {
      await start(4)
      const session = await connectHttp2(gateway.port, null)
      cleanups.push(() => session.destroy())
      for (let i = 0; i < 3; i++) session.request({ ':path': '/sick' }).on('error', () => {})
      await open(get('/sick'))
      await until(() => held.length === 4)
      upstream.answer = (_request, response) => void response.end()
      expect((await ask(gateway.port, '/sick')).status).to.equal(503)
      expect((await ask(gateway.port, '/well')).status).to.equal(200)
    })

    it('requests before plugins run, and counts the requests that wait in a plugin', async () => {
      const { calls, plugin } = hangingPlugin()
      await start(4, { plugins: [plugin] })
      sick.addPlugin('hanging')
      await fill(4)
      expect((await ask(gateway.port, '/sick')).status).to.equal(503)
      expect(calls.count).to.equal(4)
    })

    it('a service with open streams only when no slot is free', async () => {
      await start(4)
      streamEvents()
      for (let i = 0; i < 4; i++) expect(await askOn(await open(), get('/sick'))).to.match(/^HTTP\/1.1 200 /)
      expect((await ask(gateway.port, '/sick')).status).to.equal(503)
      expect((await ask(gateway.port, '/well')).status).to.equal(200)
    })

    it('a service whose HTTP/2 streams take all slots, and no other service', async () => {
      await start(4)
      const session = await openStreams(4)
      expect(await requestHttp2(session, { ':path': '/sick' })).to.include({ status: 503 })
      expect(await requestHttp2(session, { ':path': '/well' })).to.include({ status: 200 })
    })

    it('nothing while neither the connections nor the HTTP/2 streams are at the limit', async () => {
      await start(4)
      await openStreams(3)
      for (let i = 0; i < 3; i++) expect(await askOn(await open(), get('/sick'))).to.match(/^HTTP\/1.1 200 /)
    })

    it('nothing because of connections that have sent no request', async () => {
      await start(4)
      for (let i = 0; i < 10; i++) await open()
      await fill(1)
      expect((await ask(gateway.port, '/well')).status).to.equal(200)
      expect(count('shed')).to.equal(0)
    })

    it('calls that share one HTTP/2 connection, with a gRPC status', async () => {
      await start(4)
      const session = await connectHttp2(gateway.port, null)
      cleanups.push(() => session.destroy())
      for (let i = 0; i < 4; i++) session.request({ ':path': '/sick' }).on('error', () => {})
      await eventually(() => expect(held.length).to.equal(4))
      const call = session.request({
        ':method': 'POST',
        ':path': '/sick',
        'content-type': 'application/grpc',
      })
      expect((await nextEvent(call.end(), 'response'))[0]).to.include({ 'grpc-status': '14' })
      expect(await requestHttp2(session, { ':path': '/sick' })).to.include({ status: 503 })
      expect(await requestHttp2(session, { ':path': '/well' })).to.include({ status: 200 })
    })

    it('connections of a stream route while earlier ones that still run plugins hold all slots', async () => {
      const { calls, plugin } = hangingPlugin()
      await start(4, { plugins: [plugin] })
      const port = await openStreamListener(false)
      const service = gateway.add('services', { protocol: 'tcp', host: '127.0.0.1', port: upstream.port })
      gateway.add('routes', { protocols: ['tcp'], destinations: [{ port }], service: service.id as string })
      gateway.add('plugins', {
        name: 'hanging',
        protocols: ['tcp'],
        config: {},
        service: service.id as string,
      })
      for (let i = 0; i < 4; i++) await open('', port)
      expect(await exchange(port, '')).to.equal('')
      expect([calls.count, count('shed')]).to.eql([4, 1])
      expect((await ask(gateway.port, '/well')).status).to.equal(200)
    })

    it('no request that is only explained, and the explanation reports the service', async () => {
      await start(4)
      await fill(4)
      const question = { method: 'GET', headers: {}, from: '127.0.0.1', consumers: undefined }
      const explain = (path: string) =>
        gateway.gateway.explain({ ...question, url: `http://test${path}`, ports: { plain: 80, tls: 443 } })
      const told = await explain('/sick')
      expect(told).to.include({ status: 503, crowded_by: `service ${told.service?.id}` })
      const lines = explanationLines(told, { paint: (_style, text) => text, width: 200, admin: undefined })
      expect(lines[1]).to.include(`It is shed: the worker is full, and the ${told.crowded_by} has`)
      expect((await explain('/well')).outcome).to.equal('served')
      expect(count('shed')).to.equal(0)
    })
  })

  describe('frees a connection slot', () => {
    for (const lane of parserPaths) {
      it(`by closing the longest idle connection, ${lane} parser path`, async () => {
        await start(2, { lane })
        const [recent, longest] = [await open(), await open()] as [Socket, Socket]
        await askOn(longest)
        await askOn(recent)
        clock.advance(idleAfterMs)
        expect(await askOn(await open()))
          .to.match(/^HTTP\/1.1 200 /)
          .and.not.include('Connection: close')
        clock.advance(evictionSweepMs)
        await nextEvent(longest, 'close')
        expect(await askOn(recent)).to.match(/^HTTP\/1.1 200 /)
        expect(count('evicted')).to.equal(1)
      })

      it(`by closing a shed upload that lingers, ${lane} parser path`, async () => {
        await start(4, { lane })
        await fill(6, upload)
        await eventually(() => expect(count('open')).to.equal(4))
        clock.advance(2 * evictionSweepMs)
        await eventually(() => expect(count('active')).to.equal(4))
        expect([count('shed'), count('evicted')]).to.eql([2, 2])
      })
    }

    it('without closing a slow new connection because requests and recent clients fill the limit', async () => {
      await start(2)
      const slow = await open()
      clock.advance(idleAfterMs)
      for (let i = 0; i < 2; i++) await askOn(await open())
      await fill(1)
      clock.advance(2 * evictionSweepMs)
      expect(count('evicted')).to.equal(0)
      expect(await askOn(slow)).to.match(/^HTTP\/1.1 200 /)
    })

    it('without ending keep-alive for the clients of other services while one hangs', async () => {
      await start(8)
      await fill(8)
      for (let i = 0; i < 2; i++) expect(await askOn(await open())).to.include('Connection: keep-alive')
    })

    it('by ending keep-alive while no connection is idle', async () => {
      await start(1)
      const first = await open()
      await askOn(first)
      expect(await exchange(gateway.port, get('/well')))
        .to.match(/^HTTP\/1.1 200 /)
        .and.include('Connection: close')
      await eventually(() => expect(count('active')).to.equal(1))
      expect(await askOn(first)).to.include('Connection: keep-alive')
    })

    it('without closing a client between two requests while a flood overflows the reserved slots', async () => {
      await start(2)
      const busy = await open()
      await askOn(busy)
      for (let i = 0; i < 20; i++) await open()
      expect(await askOn(busy)).to.include('Connection: keep-alive')
      expect(counters().rejections.connections).to.equal(21 - 2 - 8)
      expect((await ask(gateway.port, '/well')).status).to.equal(200)
    })

    it('without closing an idle connection on which the next request has begun', async () => {
      await start(2, { lane: 'ordinary' })
      const [sending, idle] = [await open(), await open()] as [Socket, Socket]
      await askOn(sending)
      sending.write('GET /well HTTP/1.1\r\n')
      await askOn(idle)
      becomeIdle()
      await open()
      clock.advance(evictionSweepMs)
      await nextEvent(idle, 'close')
      expect(await askOn(sending, 'Host: test\r\n\r\n')).to.match(/^HTTP\/1.1 200 /)
    })

    it('and lets a TLS client in a reserved slot wait until another handshake has ended @slow', async () => {
      await start(1, { reserve: 2 * handshakesMax })
      await fill(1)
      keep(await connect(gateway.tlsPort))
      const stalled: Socket[] = []
      for (let i = 0; i < handshakesMax; i++) stalled.push(await open('\x16\x03', gateway.tlsPort))
      const response = ask(gateway.tlsPort, '/well', { tls: {} })
      // A round trip on the other listener gives the gateway the time to read the hello.
      for (let i = 0; i < 3; i++) await ask(gateway.port, '/well')
      expect(count('accepted')).to.equal(1 + handshakesMax + 3)
      stalled[0]?.destroy()
      expect((await response).status).to.equal(503)
    })

    const established: Record<string, () => Promise<unknown>> = {
      'a silent connection of a stream route': async () => open('', await addStreamRoute('tcp')),
      'a silent TLS connection of a stream route': async () =>
        keep(await connectTls(await addStreamRoute('tls'))),
      'an HTTP/2 connection with a silent stream': () => openStreams(1),
      'a silent WebSocket': () => openWebSocket(),
    }
    for (const [kind, establish] of Object.entries(established))
      it(`without closing ${kind}, which does not count as waiting`, async () => {
        await start(1)
        await establish()
        await until(() => gateway.subjects.service.of('').requests.responding === 1)
        const unused = await open()
        becomeIdle()
        await nextEvent(unused, 'close')
        expect(gateway.subjects.service.of('').requests).to.eql({ waiting: 0, responding: 1 })
      })

    const unfinished: Record<string, () => Promise<Socket>> = {
      'has sent nothing': () => open(),
      'has sent part of a head': () => open('GET /well HT'),
      'has not finished its TLS handshake': () => open('\x16\x03', gateway.tlsPort),
      'has sent nothing after its TLS handshake': async () => {
        const socket = keep(await connectTls(gateway.tlsPort))
        await nextEvent(socket, 'session')
        return socket
      },
      'has sent no hello to a stream listener': async () => open('', await openStreamListener(true)),
    }
    for (const [state, begin] of Object.entries(unfinished))
      it(`by closing a connection that ${state}, but not at once`, async () => {
        await start(1)
        const socket = await begin()
        await fill(1)
        clock.advance(lenientIdleAfterMs - evictionSweepMs)
        expect(count('evicted')).to.equal(0)
        becomeIdle()
        await new Promise((resolve) => socket.once('close', resolve))
        expect(count('evicted')).to.equal(1)
      })

    it('by closing a connection without its PROXY header', async () => {
      await start(1, { proxyProtocol: true })
      const socket = keep(await connect(gateway.port))
      await fill(1, `PROXY UNKNOWN\r\n${get('/sick')}`)
      becomeIdle()
      await nextEvent(socket, 'close')
      expect(count('evicted')).to.equal(1)
    })

    for (const isEncrypted of [true, false])
      it(`by sending GOAWAY on an idle HTTP/2 connection ${isEncrypted ? 'with' : 'without'} TLS`, async () => {
        await start(1)
        const session = await (isEncrypted ? connectHttp2(gateway.tlsPort) : connectHttp2(gateway.port, null))
        await requestHttp2(session, { ':path': '/well' })
        await eventually(() => expect(count('waiting')).to.equal(1))
        await fill(1)
        becomeIdle()
        expect((await nextEvent(session, 'goaway')).slice(0, 2)).to.eql([0, 1])
        await eventually(() => expect(count('active')).to.equal(1))
      })
  })
})
