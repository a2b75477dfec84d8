// A busy worker accepts the connections that wait before it serves its open ones again.
import { once } from 'node:events'
import net, { type AddressInfo, type Socket } from 'node:net'
import tls from 'node:tls'
import { expect } from 'chai'
import { StreamInbound } from '../../../src/proxy/inbound/stream-inbound.ts'
import { ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { collect, TestGateway } from '../../support/proxy/gateway.ts'
import { route } from '../../support/proxy/models.ts'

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

/** Answers each piece that it gets. Returns its port. */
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
