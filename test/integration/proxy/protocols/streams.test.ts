// Routes for tcp, tls and tls_passthrough, with real sockets on both sides.
import net, { type AddressInfo, type Server, type Socket } from 'node:net'
import { Duplex } from 'node:stream'
import tls from 'node:tls'
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { Deadline, deadlineBuffer } from '../../../../src/base/threads/deadline.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { Balancer } from '../../../../src/proxy/balancing/balancer.ts'
import { StreamInbound, type StreamInboundOptions } from '../../../../src/proxy/inbound/stream-inbound.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { seededRandom } from '../../../simulation/chance.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import {
  certificate,
  certificateKey,
  rsaCertificate,
  rsaCertificateKey,
  sitesCertificate,
  sitesCertificateKey,
} from '../../../support/network/certificate.ts'
import { freePort } from '../../../support/network/free-port.ts'
import { UdpSink } from '../../../support/network/udp-sink.ts'
import { passiveChecks, SharedUpstream } from '../../../support/proxy/balanced.ts'
import { collect, TestGateway, type TestGatewayOptions } from '../../../support/proxy/gateway.ts'
import { route as routeModel } from '../../../support/proxy/models.ts'
import { textHeader } from '../../../support/proxy/proxy-headers.ts'
import { ask, connectTls, trusting } from '../../../support/proxy/raw-http.ts'
import { eventually, nextEvent, until } from '../../../support/wait.ts'

const host = '127.0.0.1'
/** libuv 1.51 reports a reset that arrives together with data as an orderly end. */
const hidesResets = process.versions.uv.startsWith('1.51.')
const sites = { cert: sitesCertificate, key: sitesCertificateKey }
const shop = { servername: 'shop.example', ca: sitesCertificate }

/** Resolves with all that arrives until the connection is closed, in whichever way. */
function received(socket: Socket): Promise<string> {
  let text = ''
  socket.on('error', () => {})
  socket.on('data', (chunk: Buffer) => {
    text += chunk.toString('latin1')
  })
  return new Promise((resolve) => socket.once('close', () => resolve(text)))
}

/** Resolves with `end`, or with the code of the error that comes in its place. */
function endOf(socket: Socket): Promise<string> {
  return nextEvent(socket.resume(), 'end').then(
    () => 'end',
    ({ code }) => code,
  )
}

/** Responds only after the client has ended its side. */
function respondAtEnd(socket: Socket): void {
  const chunks: Buffer[] = []
  socket.on('data', (chunk: Buffer) => chunks.push(chunk))
  socket.on('end', () => socket.end(Buffer.concat([Buffer.from('got '), ...chunks])))
}

describe('a stream route', () => {
  let clock: ManualClock
  let gateway: TestGateway
  let common: StreamInboundOptions
  let inbounds: StreamInbound[]
  let port: number
  let tlsPort: number
  let servers: Server[]
  /** The connections that services have accepted. */
  let accepted: Socket[]

  async function start(options: TestGatewayOptions = {}, own: Partial<StreamInboundOptions> = {}) {
    gateway = await new TestGateway({ clock, ...options }).start()
    const { handleStream: handler, contextFor } = gateway.gateway
    common = {
      handler,
      clock,
      logger: collect(gateway.lines),
      counters: gateway.counters,
      limits: {},
      ...own,
    }
    const plain = new StreamInbound(common)
    const secure = new StreamInbound({
      ...common,
      tls: { pair: { certificate, key: certificateKey }, policy: undefined, contextFor },
    })
    inbounds = [plain, secure]
    port = (await plain.start({ host, port: 0 })).port
    tlsPort = (await secure.start({ host, port: 0 })).port
    gateway.add('plugins', { name: 'recorder', protocols: ['tcp'], config: {} })
  }
  beforeEach(() => {
    clock = new ManualClock()
    servers = []
    accepted = []
  })
  afterEach(async () => {
    const stopped = Promise.all(inbounds.map((inbound) => inbound.stop()))
    clock.advance(1000)
    await stopped
    await gateway.stop()
    for (const socket of accepted) socket.destroy()
    for (const server of servers) server.close()
    const counters = new ProxyCounters(gateway.counters)
    await until(() => counters.get('active') === 0 && counters.get('upstreamOpen') === 0)
  })

  async function serve(
    onConnection: (socket: Socket) => void = respondAtEnd,
    pair?: tls.TlsOptions,
  ): Promise<number> {
    const server = pair
      ? tls.createServer({ ...pair, allowHalfOpen: true }, onConnection)
      : net.createServer({ allowHalfOpen: true }, onConnection)
    server.on('connection', (socket: Socket) => accepted.push(socket.on('error', () => {})))
    server.on('secureConnection', (socket: Socket) => socket.on('error', () => {}))
    servers.push(server)
    await nextEvent(server.listen(0, host), 'listening')
    return (server.address() as AddressInfo).port
  }

  function addRoute(service: Row, route: Row = {}): Row {
    const { id } = gateway.add('services', { protocol: 'tcp', host, ...service })
    const destinations = [{ port }, { port: tlsPort }]
    return gateway.add('routes', { protocols: ['tcp', 'tls'], destinations, service: id as string, ...route })
  }
  const addPlugin = (name: string, row: Row, config: JsonObject = {}) =>
    gateway.add('plugins', { name, protocols: ['http', 'https'], config, ...row })

  const open = (to = port) => net.connect({ host, port: to, allowHalfOpen: false }).on('error', () => {})
  const say = (text: string | Buffer, to = port) => received(open(to).end(text))
  function sayOverTls(text: string, options: tls.ConnectionOptions = trusting): Promise<string> {
    const socket = tls.connect({ host, port: tlsPort, ...options }, () => socket.end(text))
    return received(socket)
  }
  const statusOf = async (n: number) => ((await gateway.record(n)).session as JsonObject).status
  const sentences = () => gateway.lines.map(({ sentence }) => sentence)

  /** Returns both ends of a connection that has carried a byte. */
  async function openPair(): Promise<[client: Socket, service: Socket]> {
    const client = open()
    await nextEvent(client, 'data')
    return [client, accepted.at(-1) as Socket]
  }
  const greet = (socket: Socket) => void socket.write('hello')

  it('closes its connections when an administrator requests that, though neither side reads, and logs them', async () => {
    await start()
    const flood = (socket: Socket) => void socket.write(Buffer.alloc(8 * 2 ** 20))
    const { id } = addRoute({ port: await serve(flood) })
    const clients = [open(), tls.connect({ host, port: tlsPort, ...trusting })]
    for (const client of clients) flood(client.on('error', () => {}))
    await Promise.all(clients.map((client) => nextEvent(client, 'readable')))
    const end = (ids: string[]) => gateway.gateway.endRequests({ kind: 'route', ids })
    expect(await end(['another'])).to.include({ connections: 0 })
    expect(await end([id as string])).to.include({ connections: 2 })
    const isOver = (socket: Socket) => socket.destroyed || (hidesResets && socket.readableEnded)
    await until(() => [...clients, ...accepted].every((socket) => isOver(socket.resume())))
    expect(await statusOf(1)).to.equal(200)
  })

  it('closes its connections on request after the service has half-closed its side', async () => {
    await start()
    const { id } = addRoute({ port: await serve((socket) => void socket.end('bye')) })
    const options = { host, allowHalfOpen: true }
    const clients = [
      net.connect({ ...options, port }),
      tls.connect({ ...options, port: tlsPort, ...trusting }),
    ]
    await Promise.all(clients.map((client) => nextEvent(client.resume(), 'end')))
    const ended = await gateway.gateway.endRequests({ kind: 'route', ids: [id as string] })
    for (const client of clients) client.destroy()
    expect(ended).to.include({ connections: 2 })
    expect(await statusOf(2)).to.equal(200)
  })

  describe('for tcp', () => {
    beforeEach(() => start())

    it('passes megabytes both ways, to a client that has half-closed', async () => {
      addRoute({ port: await serve() })
      const text = 'abcdefg\xff'.repeat(512 * 1024)
      expect((await say(Buffer.from(text, 'latin1'))) === `got ${text}`).to.equal(true)
    })

    it('lets the service send first, and keep receiving after it has half-closed', async () => {
      const heard = Promise.withResolvers<string>()
      addRoute({ port: await serve((socket) => heard.resolve(received(socket.end('hello')))) })
      const client = net.connect({ host, port, allowHalfOpen: true }).resume()
      await nextEvent(client, 'end')
      client.end('x'.repeat(4_000_000))
      expect(await heard.promise).to.have.length(4_000_000)
    })

    it('resets each side when the other is reset', async () => {
      addRoute({ port: await serve(greet) })
      const [client, service] = await openPair()
      client.resetAndDestroy()
      expect(await endOf(service)).to.equal('ECONNRESET')
      const [next, nextService] = await openPair()
      nextService.resetAndDestroy()
      expect(await endOf(next)).to.equal('ECONNRESET')
    })

    it('passes on a reset that arrives together with the last bytes', async function () {
      if (hidesResets) this.skip()
      addRoute({ port: await serve(greet) })
      const [client, service] = await openPair()
      service.write('half')
      service.resetAndDestroy()
      expect(await endOf(client)).to.equal('ECONNRESET')
    })

    it('resets a connection after the longer of its timeouts without a byte', async () => {
      addRoute({ port: await serve(greet), read_timeout: 400, write_timeout: 4000 })
      const [client, service] = await openPair()
      for (let i = 0; i < 3; i++) {
        clock.advance(3900)
        client.write('still here')
        await nextEvent(service, 'data')
      }
      const ends = Promise.all([endOf(client), endOf(service)])
      clock.advance(5000)
      expect(await ends).to.deep.equal(['ECONNRESET', 'ECONNRESET'])
    })

    it('resets a connection that times out with bytes that the client has not read', async () => {
      addRoute({ port: await serve(greet), read_timeout: 400, write_timeout: 400 })
      const [client, service] = await openPair()
      client.pause()
      service.on('error', () => {}).write(Buffer.alloc(32 * 2 ** 20))
      await until(() => {
        clock.advance(10)
        return service.destroyed
      })
      // A read can report a reset that follows data as a graceful close, but a write fails in either case.
      expect(await new Promise((resolve) => client.on('error', () => {}).write('x', resolve))).to.be.an(
        'error',
      )
    })

    it('delivers a complete response that the client has not read when the connection times out', async () => {
      addRoute({ port: await serve(greet), read_timeout: 400, write_timeout: 400 })
      const [client, service] = await openPair()
      client.pause()
      service.on('error', () => {}).end('x'.repeat(200_000))
      await nextEvent(service, 'finish')
      await until(() => {
        clock.advance(10)
        return service.destroyed
      })
      expect(await received(client.resume())).to.have.lengthOf(200_000)
    })

    it('closes connections without a route, or whose service is disabled, missing or down', async () => {
      expect([await say('x'), await statusOf(1)]).to.deep.equal(['', 500])
      addRoute({ port: await serve(), enabled: false })
      await say('x')
      expect(await statusOf(2)).to.equal(500)
      addRoute({}, { service: null })
      await say('x')
      expect(await statusOf(3)).to.equal(503)
      addRoute({ port: await freePort(), retries: 2 })
      await say('x')
      expect(await statusOf(4)).to.equal(502)
      expect((await gateway.record(4)).tries).to.have.length(3)
      expect(sentences()).to.include.members([
        'connections closed: no route matches them',
        'an upstream fails',
      ])
      expect(accepted).to.have.length(0)
    })

    it('keeps open connections when it is deleted, and accepts no new ones', async () => {
      const route = addRoute({ port: await serve(greet) })
      const [client, service] = await openPair()
      gateway.catalog.remove('gateway_routes', ({ id }) => id === route.id)
      expect(await say('x')).to.equal('')
      service.end('bye')
      expect(await received(client)).to.equal('bye')
    })

    it('makes a drain wait for open connections, and resets them at a stop', async () => {
      addRoute({ port: await serve(greet) })
      const [client, service] = await openPair()
      const [inbound] = inbounds as [StreamInbound]
      let isDrained = false
      const drained = inbound.drain().then(() => {
        isDrained = true
      })
      service.write('more')
      await nextEvent(client, 'data')
      expect(isDrained).to.equal(false)
      void inbound.stop()
      clock.advance(1000)
      expect(await Promise.all([endOf(client), endOf(service)])).to.deep.equal(['ECONNRESET', 'ECONNRESET'])
      await drained
    })
  })

  describe('with TLS', () => {
    beforeEach(() => start())

    it('terminates TLS with the certificate of the server name, or with that of the listener', async () => {
      addRoute({ port: await serve() })
      gateway.add('snis', {
        name: shop.servername,
        certificate: gateway.add('certificates', sites).id as string,
      })
      expect(await sayOverTls('a')).to.equal('got a')
      expect(await sayOverTls('b', shop)).to.equal('got b')
      expect((await gateway.record(1)).session).to.deep.include({ received: 1, sent: 5 })
      expect((await gateway.record(1)).session).to.have.nested.property('tls.version', 'TLSv1.3')
    })

    it('serves a stored RSA certificate although the listener has one for ECDSA', async () => {
      addRoute({ port: await serve() })
      const { id } = gateway.add('certificates', { cert: rsaCertificate, key: rsaCertificateKey })
      gateway.add('snis', { name: shop.servername, certificate: id as string })
      const socket = await connectTls(tlsPort, { servername: shop.servername, rejectUnauthorized: false })
      expect(socket.getPeerCertificate().subject.CN).to.equal('rsa')
      socket.destroy()
    })

    it('passes TLS through for one name, and terminates it for another on the same port', async () => {
      addRoute(
        { protocol: 'tls', port: await serve(respondAtEnd, sites) },
        { protocols: ['tls_passthrough'], snis: ['shop.example'] },
      )
      addRoute({ port: await serve((socket) => socket.resume().end('plain')) }, { snis: ['localhost'] })
      expect(await sayOverTls('a', { ...shop, servername: 'SHOP.example' })).to.equal('got a')
      expect(await sayOverTls('b')).to.equal('plain')
      expect(await sayOverTls('c', { servername: 'other.example', rejectUnauthorized: false })).to.equal('')
    })

    it('finds the server name in a ClientHello that is split into records', async () => {
      addRoute({ port: await serve() }, { protocols: ['tls_passthrough'], snis: ['shop.example'] })
      const written = Promise.withResolvers<Buffer>()
      const wire = new Duplex({ read() {}, write: (chunk) => written.resolve(chunk) })
      const client = tls.connect({ socket: wire, ...shop })
      const hello = await written.promise
      client.destroy()
      const parts = [hello.subarray(5, 7), hello.subarray(7, 100), hello.subarray(100)]
      const records = Buffer.concat(
        parts.flatMap((part) => [
          hello.subarray(0, 3),
          Buffer.of(part.length >> 8, part.length & 0xff),
          part,
        ]),
      )
      expect(await say(records, tlsPort)).to.equal(`got ${records.toString('latin1')}`)
    })

    it('closes clients that send no hello, or reject the certificate', async () => {
      addRoute({ port: await serve() })
      expect(await say('GET / HTTP/1.1\r\n\r\n', tlsPort)).to.equal('')
      expect(await sayOverTls('a', shop)).to.equal('')
      expect(await statusOf(1)).to.equal(400)
      const counters = new ProxyCounters(gateway.counters)
      const silent = received(open(tlsPort))
      await eventually(() => expect(counters.get('accepted')).to.equal(3))
      clock.advance(60_000)
      expect(await silent).to.equal('')
      expect(accepted).to.have.length(0)
    })

    it('gives up on a service that does not complete its handshake in time', async () => {
      addRoute({ protocol: 'tls', port: await serve(() => {}), connect_timeout: 500, retries: 0 })
      const answer = say('x')
      await eventually(() => expect(accepted.length).to.equal(1))
      clock.advance(500)
      expect([await answer, await statusOf(1)]).to.deep.equal(['', 504])
    })

    it('survives a client that resets its connection after the handshake', async () => {
      addRoute({ port: await serve(greet) })
      const socket = open(tlsPort)
      await nextEvent(
        tls.connect({ socket, ...trusting }).on('error', () => {}),
        'data',
      )
      socket.resetAndDestroy()
      expect(await statusOf(1)).to.equal(200)
    })

    it('passes a reset on in both directions, although both sides use TLS', async () => {
      const secured: Socket[] = []
      const port = await serve((socket) => secured.push(socket) && greet(socket), sites)
      addRoute({ protocol: 'tls', port, tls_verify: false })
      for (const isByClient of [true, false]) {
        const socket = open(tlsPort)
        const client = tls.connect({ socket, ...trusting }).on('error', () => {})
        await nextEvent(client, 'data')
        const [cut, other] = isByClient ? [socket, secured.at(-1)] : [accepted.at(-1), client]
        cut?.resetAndDestroy()
        expect(await endOf(other as Socket)).to.equal('ECONNRESET')
      }
    })

    it("connects with TLS to a service with protocol tls, if the service's certificate is trusted", async () => {
      const service = {
        protocol: 'tls',
        port: await serve(respondAtEnd, sites),
        tls_verify: true,
        retries: 0,
      }
      const trusted = {
        ...service,
        ca_certificates: [gateway.add('ca_certificates', { cert: sitesCertificate }).id as string],
      }
      gateway.add('snis', {
        name: shop.servername,
        certificate: gateway.add('certificates', sites).id as string,
      })
      addRoute(service, { preserve_host: true })
      expect(await sayOverTls('a', shop)).to.equal('')
      expect(await statusOf(1)).to.equal(502)
      addRoute(trusted, { preserve_host: true })
      expect(await sayOverTls('b', shop)).to.equal('got b')
    })
  })

  describe('to an upstream', () => {
    /** Returns the health and the counts of its targets. */
    async function balance(ports: readonly number[], row: Row): Promise<SharedUpstream['memories']> {
      const shared = new SharedUpstream(
        ports.map(() => 100),
        row,
      )
      const state = shared.state()
      const addresses = state.addresses.map((one, i) => ({
        ...one,
        host,
        address: host,
        port: ports[i] as number,
      }))
      const balancer = new Balancer(
        { ...state, addresses },
        { worker: 1, random: seededRandom(1), clock, onHealthEvent() {} },
      )
      const balancing = { find: (name: string) => (name === 'u' ? balancer : undefined) }
      await start({ outbound: { balancing } }, { proxyProtocol: { isTrusted: () => true } })
      addRoute({ host: 'u' })
      return shared.memories
    }
    const sayAs = (client: string) => say(textHeader(client))
    const named = (name: string) => serve((socket) => socket.resume().end(name))

    it('closes a connection whose upstream is removed while it waits, and does not resolve the name', async () => {
      let balancer = new SharedUpstream([100]).balancers[0]
      const preread = (): undefined => {
        balancer = undefined
      }
      const plugins = [definePlugin({ name: 'removing', streams: 'guards', phases: { preread } })]
      await start({ plugins, outbound: { balancing: { find: () => balancer } } })
      addPlugin('removing', { route: addRoute({ host: 'localhost', port: await serve() }).id as string })
      expect([await say('x'), await statusOf(1), accepted]).to.deep.equal(['', 503, []])
    })

    it('tries the next target, and marks the failing one unhealthy', async () => {
      const memories = await balance([await freePort(), await named('a')], {
        healthchecks: { passive: passiveChecks(1) },
      })
      for (let i = 0; i < 4; i++) expect(await sayAs('10.0.0.1')).to.equal('a')
      expect(memories.map(({ isAvailable }) => isAvailable)).to.deep.equal([false, true])
    })

    it('marks a target healthy when a trial connection opens', async () => {
      const [memory] = await balance([await named('a')], { healthchecks: { passive: passiveChecks(1) } })
      memory?.setHealthy(false)
      memory?.setTrials(true)
      memory?.trials.start(clock.monotonic() - 10_000)
      expect(await sayAs('10.0.0.1')).to.equal('a')
      expect(memory?.isAvailable).to.equal(true)
    })

    it('counts a connection for its target until it closes', async () => {
      const memories = await balance([await serve(greet)], { algorithm: 'least-connections' })
      const client = open()
      client.write(textHeader('10.0.0.1'))
      await nextEvent(client, 'data')
      expect(memories[0]?.open).to.equal(1)
      client.resetAndDestroy()
      await eventually(() => expect(memories[0]?.open).to.equal(0))
    })

    it("hashes on the client's address", async () => {
      await balance([await named('a'), await named('b')], { algorithm: 'consistent-hashing', hash_on: 'ip' })
      const clients = Array.from({ length: 12 }, (_, i) => `10.0.0.${i}`)
      const targets = await Promise.all(clients.map(sayAs))
      expect(new Set(targets).size).to.equal(2)
      for (const [i, client] of clients.entries()) expect(await sayAs(client)).to.equal(targets[i])
    })
  })

  describe('with plugins', () => {
    const plugins = [
      definePlugin({ name: 'silent', phases: { access: () => undefined } }),
      definePlugin({ name: 'forgetful', streams: 'guards', phases: { access: () => undefined } }),
      definePlugin({
        name: 'broken',
        streams: 'guards',
        phases: { preread: () => Promise.reject(new Error('bug')) },
      }),
      definePlugin({
        name: 'answering',
        streams: 'guards',
        phases: { preread: async () => ({ status: 429 }) },
      }),
    ]
    let route: Row
    beforeEach(async () => {
      await start({ plugins })
      route = addRoute({ name: 'db', port: await serve() }, { name: 'in' })
    })

    /** Returns the status of a connection while the configuration exists. */
    async function statusWith(name: string, row: Row, config?: JsonObject) {
      const { id } = addPlugin(name, row, config)
      const [records, connections] = [gateway.records.length, accepted.length]
      const text = await say('x')
      const status = await statusOf(records + 1)
      expect([text, accepted.length - connections]).to.deep.equal(status === 200 ? ['got x', 1] : ['', 0])
      gateway.catalog.remove('gateway_plugins', (plugin) => plugin.id === id)
      return status
    }

    it('rejects the clients that ip-restriction lists, also before the TLS handshake', async () => {
      const everywhere = { protocols: ['http', 'tcp', 'tls'] }
      expect(await statusWith('ip-restriction', everywhere, { allow: ['127.0.0.0/8'] })).to.equal(200)
      expect(
        await statusWith('ip-restriction', { service: route.service as string }, { deny: [host] }),
      ).to.equal(403)
      addPlugin('ip-restriction', everywhere, { allow: ['10.0.0.0/8'] })
      addRoute({ port: await serve() }, { protocols: ['tls_passthrough'], snis: ['shop.example'] })
      expect([await sayOverTls('x'), await sayOverTls('x', shop)]).to.deep.equal(['', ''])
      expect([await statusOf(3), await statusOf(4)]).to.deep.equal([403, 403])
    })

    it('rejects connections if a plugin on it or on its service may be a security plugin and cannot run', async () => {
      for (const name of ['key-auth', 'request-termination', 'silent', 'forgetful', 'not-installed'])
        for (const row of [{ route: route.id }, { service: route.service }, { protocols: ['tls'] }])
          expect(await statusWith(name, row as Row), name).to.equal(503)
      expect(sentences()).to.include('connections closed: this node cannot run a row that concerns them')
    })

    it('stays open with a global HTTP security plugin, a disabled one, and plugins that are not security plugins', async () => {
      const own = { route: route.id as string }
      expect(await statusWith('key-auth', {})).to.equal(200)
      expect(await statusWith('key-auth', { ...own, enabled: false })).to.equal(200)
      expect(await statusWith('cors', own)).to.equal(200)
      expect(await statusWith('compression', own)).to.equal(200)
      expect(await statusWith('canary', own, { upstream_port: 8081, percentage: 100 })).to.equal(200)
      expect(await statusWith('rate-limiting', own, { minute: 1, fault_tolerant: true })).to.equal(200)
      expect(await statusWith('rate-limiting', own, { minute: 1, fault_tolerant: false })).to.equal(503)
    })

    it('closes a connection whose security plugin responds or fails', async () => {
      expect(await statusWith('answering', { route: route.id as string })).to.equal(429)
      expect(await statusWith('broken', { route: route.id as string })).to.equal(500)
    })

    it('keeps its connections from falling to other routes if one of its addresses cannot be parsed', async () => {
      addRoute({ port: await serve() }, { sources: [{ ip: '10.0.0/8' }] })
      expect([await say('x'), await statusOf(1)]).to.deep.equal(['', 503])
    })

    it('keeps its connections from falling to other routes if its expression cannot be parsed', async () => {
      addRoute({ port: await serve() }, { destinations: null, expression: 'net.src.ip ==' })
      expect([await say('x'), await statusOf(1)]).to.deep.equal(['', 503])
    })

    it('applies a security plugin that lists only stream protocols to HTTP requests too, but not such a logger', async () => {
      const service = gateway.add('services', { host, port: await serve() }).id as string
      gateway.add('routes', { paths: ['/'], service })
      for (const scope of [{ service }, {}] as Row[]) {
        const { id } = addPlugin('ip-restriction', { ...scope, protocols: ['tcp'] }, { deny: [host] })
        expect((await ask(gateway.port, '/')).status).to.equal(403)
        gateway.catalog.remove('gateway_plugins', (plugin) => plugin.id === id)
      }
      await say('x')
      expect(await gateway.record(1)).to.have.property('session')
    })

    it("gives loggers Kong's record of a session", async () => {
      await say('abc')
      const record = await gateway.record(1)
      expect(record).to.deep.include({
        session: { received: 3, sent: 7, status: 200, server_port: port },
        upstream: { received: 7, sent: 3 },
        latencies: { kong: 0, session: 0 },
        client_ip: host,
      })
      expect(record).to.nested.include({ 'route.name': 'in', 'service.name': 'db', 'tries[0].ip': host })
    })

    it('sends the spans of a session with zipkin', async () => {
      const collector = await new Upstream().start()
      const given = { http_endpoint: collector.url, sample_ratio: 1, queue: { max_batch_size: 3 } }
      addPlugin('zipkin', { protocols: ['tcp'] }, await routeModel.complete('zipkin', given))
      expect(await say('abc')).to.equal('got abc')
      await until(() => collector.seen.length > 0).finally(() => collector.stop())
      const [attempt, proxy, session] = JSON.parse(collector.seen[0]?.body ?? '')
      expect(session).to.deep.include({ name: 'stream', kind: 'SERVER', remoteEndpoint: { ipv4: host } })
      expect(session.timestamp).to.equal(clock.now() * 1000)
      const child = { traceId: session.traceId, parentId: session.id, timestamp: session.timestamp }
      expect(proxy).to.include({ ...child, name: 'stream (proxy)' })
      expect(attempt).to.include({ ...child, name: 'stream (balancer try 1)' })
      expect(attempt.remoteEndpoint).to.include({ serviceName: 'db', ipv4: host })
    })

    it('counts sessions with prometheus and statsd', async () => {
      const sink = await new UdpSink().start()
      const protocols = ['tcp']
      addPlugin(
        'prometheus',
        { protocols },
        { status_code_metrics: true, bandwidth_metrics: true, latency_metrics: true },
      )
      addPlugin('statsd', { protocols }, { host, port: sink.port })
      await say('abc')
      await gateway.record(1)
      expect(
        gateway.series.takeBatch(true).map(({ metric, labels }) => `${metric.name} ${labels}`),
      ).to.have.members([
        'kong_stream_sessions_total db,in,200,service,default',
        'kong_bandwidth_bytes db,in,ingress,default,',
        'kong_bandwidth_bytes db,in,egress,default,',
        'kong_kong_latency_ms db,in,default',
        'kong_session_duration_ms db,in,default',
      ])
      const findLines = () => sink.all.find((lines) => lines.includes('kong.service.db.'))
      await until(() => findLines() !== undefined).finally(() => sink.stop())
      const lines = findLines()
      expect(lines)
        .to.include('kong.service.db.status.200:1|c')
        .and.include('kong.service.db.response.size:7|')
    })
  })

  it('matches and restricts by the client address in a PROXY header', async () => {
    await start({}, { proxyProtocol: { isTrusted: () => true } })
    const route = addRoute({ port: await serve() }, { sources: [{ ip: '203.0.113.0/24' }] })
    addPlugin('ip-restriction', { route: route.id as string }, { deny: ['203.0.113.9'] })
    const sayAs = (client: string) => say(Buffer.concat([textHeader(client), Buffer.from('x')]))
    const answers = await Promise.all(['203.0.113.7', '203.0.113.9', '198.51.100.1'].map(sayAs))
    expect(answers).to.deep.equal(['got x', '', ''])
    await gateway.record(3)
    expect(gateway.records.find(({ client_ip }) => client_ip === '203.0.113.7')?.session).to.include({
      received: 1,
    })
    const socket = open(tlsPort)
    socket.write(textHeader('203.0.113.7'))
    await nextEvent(socket, 'connect')
    expect(await sayOverTls('y', { socket, ...trusting })).to.equal('got y')
  })

  it('sends one PROXY header with the client of a trusted balancer, before the client has sent anything', async () => {
    await start({ sendsProxyHeader: true }, { proxyProtocol: { isTrusted: () => true } })
    addRoute({ port: await serve((socket) => socket.once('data', (line) => socket.end(line))) })
    const client = open()
    client.write(textHeader('203.0.113.7'))
    expect(await received(client)).to.equal(`PROXY TCP4 203.0.113.7 ${host} 4711 ${port}\r\n`)
  })

  it('matches plain connections by the public port of port_maps', async () => {
    const mapped = await freePort()
    await start({ headers: { portMaps: [`5432:${mapped}`] } })
    const inbound = new StreamInbound(common)
    inbounds.push(inbound)
    await inbound.start({ host, port: mapped })
    addRoute({ port: await serve() }, { destinations: [{ port: 5432 }] })
    expect(await say('x', mapped)).to.equal('got x')
  })

  it('closes new connections while the node may be missing changes', async () => {
    const freshness = new Deadline(deadlineBuffer(), clock)
    freshness.set({ monotonic: clock.monotonic() + 1000, wall: clock.now() + 1000 })
    await start({ freshness })
    clock.advance(1001)
    addRoute({ port: await serve() })
    expect([await say('x'), accepted.length]).to.deep.equal(['', 0])
    expect(sentences()).to.include('connections closed: this node may be missing changes')
    freshness.set({ monotonic: Number.POSITIVE_INFINITY, wall: Number.POSITIVE_INFINITY })
    expect(await say('x')).to.equal('got x')
  })

  it('refuses connections beyond the limit of the worker', async () => {
    await start({}, { limits: { connectionsMax: 1 } })
    addRoute({ port: await serve(greet) })
    await openPair()
    expect(await received(open())).to.equal('')
    expect(sentences()).to.include('a client was refused')
  })
})
