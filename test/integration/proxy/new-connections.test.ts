// A busy worker accepts the pending connections before it serves its open ones again.
import { once } from 'node:events'
import { createServer as createHttp2Server } from 'node:http2'
import net, { type AddressInfo, type Socket } from 'node:net'
import tls from 'node:tls'
import { expect } from 'chai'
import { yieldToEventLoop } from '../../../src/base/event-loop.ts'
import type { WriteBatch } from '../../../src/base/write-batch.ts'
import { StreamInbound } from '../../../src/proxy/inbound/stream-inbound.ts'
import { ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { collect, TestGateway } from '../../support/proxy/gateway.ts'
import { route } from '../../support/proxy/models.ts'
import { until } from '../../support/wait.ts'

const host = '127.0.0.1'
const keptCount = 10
const newCount = 100
const pair = { certificate, key: certificateKey }

const request = 'GET / HTTP/1.1\r\nHost: test\r\n\r\n'
const upgrade = 'Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n'

interface Traffic {
  readonly first?: string
  readonly isStream?: boolean
  readonly lane?: 'ordinary'
}

const kinds: Record<string, Traffic> = {
  requests: {},
  'requests that node:http reads': { lane: 'ordinary' },
  WebSockets: { first: `GET / HTTP/1.1\r\nHost: test\r\n${upgrade}` },
  streams: { isStream: true },
}

describe('new connections to a busy worker', () => {
  for (const [name, traffic] of Object.entries(kinds))
    for (const isEncrypted of [false, true])
      it(`are not overtaken by ${name}${isEncrypted ? ' over TLS' : ''}`, async () => {
        await using releases = new AsyncDisposableStack()
        const { port, counters } = await startGateway(traffic, isEncrypted, releases)
        const own = (socket: Socket) => releases.adopt(socket, () => void socket.resetAndDestroy())
        const kept = Array.from({ length: keptCount }, () => {
          const socket = own(net.connect(port, host))
          return isEncrypted ? tls.connect({ socket, rejectUnauthorized: false }) : socket
        })
        for (const socket of kept) socket.on('error', () => {}).write(traffic.first ?? request)
        await Promise.all(kept.map((socket) => once(socket, 'data')))

        let overtaking = 0
        const served = Promise.withResolvers<void>()
        for (const socket of kept) {
          socket.write(request)
          socket.on('data', () => {
            if (counters.get('accepted') === keptCount + newCount) return served.resolve()
            overtaking++
            socket.write(request)
          })
        }
        for (let count = 0; count < newCount; count++) own(net.connect(port, host))
        await served.promise
        expect(overtaking).at.most(2 * keptCount)
      })
})

describe('a worker that delays its socket writes while it accepts connections', () => {
  /**
   * Reports a connection in each event loop iteration. On a manual clock, the hold then lasts until it is
   * disposed.
   */
  function hold(writes: WriteBatch): Disposable {
    let next = setImmediate(function accept() {
      writes.onAccept()
      next = setImmediate(accept)
    })
    return { [Symbol.dispose]: () => clearImmediate(next) }
  }

  async function start(
    service: net.Server,
    protocol: string,
    lane: 'fast' | 'ordinary',
    releases: AsyncDisposableStack,
  ) {
    await once(releases.use(service).listen(0, host), 'listening')
    const gateway = await new TestGateway({ clock: new ManualClock(), lane }).start()
    releases.defer(() => gateway.stop())
    const { id } = gateway.add('services', { protocol, host, port: (service.address() as AddressInfo).port })
    gateway.add('routes', { hosts: ['test'], service: id as string })
    const client = releases.adopt(net.connect(gateway.port, host), (socket) => void socket.destroy())
    return { gateway, client: client.resume() }
  }

  for (const lane of ['fast', 'ordinary'] as const)
    it(`ends a request whose client has the whole response, in the ${lane} parser path`, async () => {
      await using releases = new AsyncDisposableStack()
      const service = net.createServer()
      const { gateway, client } = await start(service, 'http', lane, releases)
      client.write(request)
      const [socket] = await once(service, 'connection')
      await once(socket, 'data')
      socket.write('HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n')
      await once(client, 'data')
      releases.use(hold(gateway.writes))
      for (const byte of 'abc') {
        socket.write(byte)
        await once(client, 'data')
      }
      await yieldToEventLoop()
      expect(new ProxyCounters(gateway.counters).get('open')).equal(0)
    })

  it('does not take the 408 of an idle connection as the response to a request that it holds', async () => {
    await using releases = new AsyncDisposableStack()
    const service = net.createServer((socket) =>
      socket.on('data', () => socket.write('HTTP/1.1 204 OK\r\n\r\n')),
    )
    const { gateway, client } = await start(service, 'http', 'fast', releases)
    client.write(request)
    const [[idle]] = await Promise.all([once(service, 'connection'), once(client, 'data')])
    const response = once(client, 'data')
    {
      using _ = hold(gateway.writes)
      await yieldToEventLoop().then(yieldToEventLoop)
      client.write(request)
      await until(() => new ProxyCounters(gateway.counters).get('upstreamInUse') === 1)
      await once(idle.end('HTTP/1.1 408 Timeout\r\nConnection: close\r\n\r\n'), 'close')
    }
    expect(String(await response)).match(/^HTTP\/1.1 204/)
  })

  it('delays no writes for connections beyond its limit', async () => {
    await using releases = new AsyncDisposableStack()
    const gateway = await new TestGateway({ limits: { connectionsMax: 2 }, reserve: 10 }).start()
    releases.defer(() => gateway.stop())
    let reported = 0
    gateway.writes.onAccept = () => void reported++
    for (let count = 0; count < 6; count++)
      releases.adopt(net.connect(gateway.port, host), (socket) => void socket.destroy())
    await until(() => new ProxyCounters(gateway.counters).get('accepted') === 6)
    expect(reported).equal(2)
  })

  it('sends a gRPC call whose target it has checked, since that target could be removed', async () => {
    await using releases = new AsyncDisposableStack()
    const service = createHttp2Server((_request, response) => response.end())
    const { gateway, client } = await start(service, 'grpc', 'fast', releases)
    releases.use(hold(gateway.writes))
    const paths: string[] = []
    service.on('request', ({ url }) => paths.push(url))
    client.write(request)
    await until(() => paths.length === 1)
  })
})

async function startGateway(
  { lane, isStream }: Traffic,
  isEncrypted: boolean,
  releases: AsyncDisposableStack,
) {
  const service = await startService(releases)
  const clock = new ManualClock()
  const gateway = await new TestGateway({ clock, ...(lane && { lane }), tls: { pair } }).start()
  releases.defer(() => gateway.stop())
  const counters = new ProxyCounters(gateway.counters)
  if (!isStream) {
    route.forward(gateway, { host: 'test', url: `http://${host}:${service}` })
    return { counters, port: isEncrypted ? gateway.tlsPort : gateway.port }
  }
  const { handleStream: handler, contextFor } = gateway.gateway
  const inbound = new StreamInbound({
    handler,
    clock,
    logger: collect(gateway.lines),
    counters: gateway.counters,
    limits: {},
    ...(isEncrypted && { tls: { pair, policy: undefined, contextFor } }),
  })
  const { port } = await inbound.start({ host, port: 0 })
  releases.defer(() => inbound.stop())
  const { id } = gateway.add('services', { protocol: 'tcp', host, port: service })
  gateway.add('routes', { protocols: ['tcp', 'tls'], destinations: [{ port }], service: id as string })
  return { counters, port }
}

/** Starts a service that responds to each chunk that it gets, and returns its port. */
async function startService(releases: AsyncDisposableStack): Promise<number> {
  const server = net.createServer({ noDelay: true }, (socket) => {
    socket.on('error', () => {})
    socket.on('data', (piece) =>
      socket.write(piece.includes('websocket') ? `HTTP/1.1 101 OK\r\n${upgrade}` : 'HTTP/1.1 204 OK\r\n\r\n'),
    )
  })
  await once(releases.use(server).listen(0, host), 'listening')
  return (server.address() as AddressInfo).port
}
