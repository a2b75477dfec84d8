// Tests upstreams that repeatedly fail in every possible way. Each failure must give its own status and
// reason, and leak nothing.

import net, { type AddressInfo, type Socket } from 'node:net'
import { expect } from 'chai'
import { HostResolver } from '../../../../src/proxy/outbound/host-resolver.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { DnsServer } from '../../../support/network/dns-server.ts'
import { freePort } from '../../../support/network/free-port.ts'
import { TestGateway, type TestGatewayOptions } from '../../../support/proxy/gateway.ts'
import { route } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'
import { eventually, nextEvent, until } from '../../../support/wait.ts'

const whole = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok'
const half = 'HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\nhalf'

/** What an upstream does with a connection that brought a request. */
const manners: Readonly<Record<string, (socket: Socket) => void>> = {
  closes: (socket) => socket.end(),
  resets: (socket) => socket.resetAndDestroy(),
  'sends nothing': () => {},
  'sends half a head and closes': (socket) => socket.end(whole.slice(0, 20)),
  'sends no HTTP': (socket) => socket.end('220 mail.test ESMTP\r\n'),
  'sends half a body and closes': (socket) => socket.end(half),
  'sends half a body and resets': (socket) => socket.write(half, () => socket.resetAndDestroy()),
  'sends half a body and stalls': (socket) => socket.write(half),
}

describe('failing upstream', () => {
  let gateway: TestGateway
  let server: net.Server
  let act: (socket: Socket) => void
  let requests: number
  const sockets = new Set<Socket>()

  beforeEach(async () => {
    requests = 0
    act = (socket) => socket.write(whole)
    server = net.createServer((socket) => {
      sockets.add(socket)
      socket.on('close', () => sockets.delete(socket)).on('error', () => {})
      socket.on('data', () => {
        requests++
        act(socket)
      })
    })
    server.listen(await freePort(), '127.0.0.1')
    await nextEvent(server, 'listening')
  })

  afterEach(async () => {
    await gateway.stop()
    for (const socket of sockets) socket.destroy()
    server.close()
  })

  const port = () => (server.address() as AddressInfo).port
  async function start(options: TestGatewayOptions = {}, url = `http://127.0.0.1:${port()}`): Promise<void> {
    gateway = await new TestGateway(options).start()
    route.forward(gateway, { host: 'test', url })
  }

  /** The status, or `cut` when the body was truncated. */
  const outcome = () =>
    ask(gateway.port, '/').then(
      ({ status }) => status,
      () => 'cut' as const,
    )
  const counters = () => new ProxyCounters(gateway.counters)
  /** The reasons that were counted. */
  const reasons = () =>
    Object.fromEntries(Object.entries(counters().failures).filter(([, count]) => count > 0))
  const sentences = () => gateway.lines.map(({ sentence }) => sentence)

  const shortly = { outbound: { timeouts: { readMs: 200 } } }
  const expected: Readonly<Record<string, [outcome: number | 'cut', reason: string]>> = {
    closes: [502, 'broken'],
    resets: [502, 'broken'],
    'sends nothing': [504, 'read-timeout'],
    'sends half a head and closes': [502, 'broken'],
    'sends no HTTP': [502, 'protocol'],
    'sends half a body and closes': ['cut', 'broken'],
    'sends half a body and resets': ['cut', 'broken'],
    'sends half a body and stalls': ['cut', 'read-timeout'],
  }
  for (const [manner, [what, reason]] of Object.entries(expected)) {
    it(`responds with ${what} (${reason}) to an upstream that ${manner}, logs failure and recovery, and forwards the next response`, async () => {
      await start(shortly)
      act = manners[manner] as typeof act
      const all = await Promise.all(Array.from({ length: 5 }, outcome))
      expect(all).deep.equal(Array(5).fill(what))
      expect(reasons()).deep.equal({ [reason]: 5 })
      act = (socket) => socket.write(whole)
      expect(await outcome()).equal(200)
      expect(sentences()).deep.equal(['an upstream fails', 'an upstream answers again'])
      expect(gateway.lines[1]?.fields).include({ failures: 5 })
    })
  }

  it('responds with 502 while the upstream refuses connections, and forwards requests again afterwards', async () => {
    await start()
    const { port: own } = server.address() as AddressInfo
    server.close()
    await nextEvent(server, 'close')
    expect(await outcome()).equal(502)
    expect(reasons()).deep.equal({ refused: 1 })
    server.listen(own, '127.0.0.1')
    await nextEvent(server, 'listening')
    expect(await outcome()).equal(200)
  })

  it("responds with 503 while the upstream's name can't be resolved, and keeps a resolved address during a DNS failure", async () => {
    const dns = await new DnsServer().start()
    try {
      const names = new HostResolver({
        clock: fairClock,
        servers: [dns.address],
        hostsFile: '/dev/null',
      })
      await start({ outbound: { resolver: names } }, `http://upstream.test:${port()}`)
      dns.names.set('upstream.test', 'server failure')
      expect(await outcome()).equal(503)
      expect(reasons()).deep.equal({ unresolved: 1 })
      dns.names.set('upstream.test', { addresses: ['127.0.0.1'], ttlSeconds: 0 })
      expect(await outcome()).equal(200)
      act = (socket) => socket.end()
      dns.names.set('upstream.test', 'server failure')
      expect(await outcome()).equal(502)
      act = (socket) => socket.write(whole)
      expect(await outcome()).equal(200)
      expect(reasons()).deep.equal({ unresolved: 1, broken: 1 })
    } finally {
      await dns.stop()
    }
  })

  it('leaks no connection, and sends each request at most twice @slow', async () => {
    await start(shortly)
    const ways = Object.values(manners)
    const turns = 960
    let sent = 0
    act = (socket) => {
      // Each kind of failure alternates with a complete response, so that there is a reusable connection.
      const way = sent++ % 2 === 0 ? undefined : ways[(sent >> 1) % ways.length]
      if (way) way(socket)
      else socket.write(whole)
    }
    const open = process.getActiveResourcesInfo().length
    const one = async (count: number) => {
      for (let i = 0; i < count; i++) await outcome()
    }
    await Promise.all(Array.from({ length: 32 }, () => one(turns / 32)))
    act = (socket) => socket.write(whole)
    expect(await outcome()).equal(200)
    await eventually(() => expect(counters().get('upstreamInUse')).equal(0))
    expect(counters().get('requests')).equal(turns + 1)
    expect(requests).within(turns, 2 * turns)
    // Open connections are kept for the next requests.
    gateway.outbound.stop()
    await until(() => counters().get('upstreamOpen') === 0 && sockets.size === 0)
    await until(() => process.getActiveResourcesInfo().length <= open + 2)
    expect(gateway.lines.length).below(20)
  })
})
