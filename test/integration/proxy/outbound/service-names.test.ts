// Requests to a service whose name changes its addresses, with a real name server and servers on 127.0.0.x.
// The clock is frozen.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import http from 'node:http'
import http2 from 'node:http2'
import net, { type Server, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { Headers } from '../../../../src/proxy/http/headers.ts'
import type { ServiceConnection, Upstream } from '../../../../src/proxy/http/upstream.ts'
import { briefWaitMs, HostResolver } from '../../../../src/proxy/outbound/host-resolver.ts'
import type { HttpOutbound, HttpOutboundOptions } from '../../../../src/proxy/outbound/http-outbound.ts'
import type { StreamReceiver, StreamRequest } from '../../../../src/proxy/outbound/outbound.ts'
import { RetryBudget, retryBudgetBuffer } from '../../../../src/proxy/outbound/retry-budget.ts'
import { counterCount, ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { deafServer } from '../../../support/network/deaf-server.ts'
import { DnsServer } from '../../../support/network/dns-server.ts'
import { freePort } from '../../../support/network/free-port.ts'
import { createOutbound, upstreamAt } from '../../../support/proxy/outbound.ts'
import { eventually, retryUntil, until } from '../../../support/wait.ts'

type Protocol = 'HTTP/1.1' | 'HTTP/2' | 'TCP'

const [one, two, three] = ['127.0.0.1', '127.0.0.2', '127.0.0.3']

describe('names of services', () => {
  let dns: DnsServer
  let clock: ManualClock
  let counters: ProxyCounters
  let resolver: HostResolver
  let outbound: HttpOutbound
  let protocol: Protocol
  let port: number
  let servers: Server[]
  let sockets: Socket[]

  beforeEach(async () => {
    dns = await new DnsServer().start()
    clock = new ManualClock()
    // A port that the system chooses for one address can belong to another test on a second address.
    port = await freePort()
    ;[servers, sockets] = [[], []]
    start()
  })
  afterEach(async () => {
    outbound.stop()
    for (const server of servers) server.close()
    for (const socket of sockets) socket.destroy()
    await dns.stop()
  })

  function start(options: Partial<HttpOutboundOptions> = {}): void {
    const numbers = new Float64Array(counterCount)
    counters = new ProxyCounters(numbers)
    const files = { hostsFile: '/dev/null', resolvFile: '/dev/null' }
    resolver = new HostResolver({ clock, servers: [dns.address], counters, ...files })
    outbound = createOutbound({ clock, resolver, counters: numbers, ...options })
  }

  /** Starts a server that responds with its address. All servers of a test have the same port. */
  async function serve(address: string): Promise<Server> {
    const respond = (_request: unknown, response: { end(text: string): void }) => response.end(address)
    if (protocol === 'TCP')
      return listen(
        // A probe closes its connection without reading.
        net.createServer((socket) => socket.on('error', () => {}).end(address)),
        address,
      )
    return listen(protocol === 'HTTP/2' ? http2.createServer(respond) : http.createServer(respond), address)
  }

  async function listen(server: Server, address: string): Promise<Server> {
    servers.push(server.on('connection', (socket) => sockets.push(socket)))
    await once(server.listen(port, address), 'listening')
    return server
  }

  const name = (addresses: readonly string[], ttlSeconds = 2) =>
    dns.names.set('api.test', { addresses, ttlSeconds })
  const lookups = () => dns.asked.filter((question) => question === 'A api.test').length

  /**
   * Resolves with the address that has responded, or the reason of the failure. Without `retries`, the
   * request goes to an API.
   */
  function send(retries?: number): Promise<string> {
    const { promise, resolve } = Promise.withResolvers<string>()
    const timeouts = { connectMs: 60_000, sendMs: 60_000, readMs: 60_000 }
    const upstream = {
      ...upstreamAt(`http://api.test:${port}`),
      isGrpc: protocol === 'HTTP/2',
      ...(retries !== undefined && { service: { ...timeouts, retries, key: 1 } as ServiceConnection }),
    } as Upstream
    const common = { onRetry() {}, onFailure: ({ reason }: { reason: string }) => resolve(reason) }
    if (protocol === 'TCP') {
      const receiver: StreamReceiver = { ...common, onConnect: (socket) => resolve(text(socket)) }
      outbound.connect({ upstream } as StreamRequest, receiver)
      return promise
    }
    let body = ''
    const headers = Headers.from(['Host', 'test'])
    outbound.send(
      { upstream, method: 'GET', target: '/', headers, body: null, trailers: () => [], upgrade: null },
      {
        ...common,
        onInformational() {},
        onHead() {},
        onUpgrade: () => undefined,
        onData(chunk) {
          body += String(chunk)
          return true
        },
        onEnd: () => resolve(body),
      },
    )
    return promise
  }

  /** Sends requests in turn, and counts their results. */
  async function tally(count: number): Promise<Record<string, number>> {
    const counts: Record<string, number> = {}
    for (let i = 0; i < count; i++) {
      const result = await send()
      counts[result] = (counts[result] ?? 0) + 1
    }
    return counts
  }

  for (const each of ['HTTP/1.1', 'HTTP/2', 'TCP'] as const) {
    describe(`over ${each}`, () => {
      beforeEach(() => {
        protocol = each
      })

      it('sends nothing to an expired address, although its server still responds', async () => {
        for (const address of [one, two]) await serve(address)
        name([one])
        expect(await send()).equal(one)
        name([two])
        clock.advance(1999)
        expect(await send()).equal(one)
        clock.advance(1)
        expect(await tally(3)).deep.equal({ [two]: 3 })
      })

      it('waits once for silent name servers, and then uses the known address', async () => {
        await serve(one)
        name([one])
        await send()
        dns.names.set('api.test', 'silence')
        clock.advance(2000)
        const first = send()
        await eventually(() => expect(lookups()).equal(2))
        clock.advance(briefWaitMs)
        expect(await first).equal(one)
        clock.advance(1500)
        expect(await tally(3)).deep.equal({ [one]: 3 })
        expect(counters.get('dnsStale')).above(1)
      })

      it('resolves the name again after a refused connection, and retries at the new address', async () => {
        await serve(two)
        name([one], 600)
        await resolver.resolve('api.test')
        name([two], 600)
        expect(await send(1)).equal(two)
      })

      it("resolves the name again at most once a second, and retries an API's request only then", async () => {
        await serve(two)
        name([one], 600)
        expect(await tally(5)).deep.equal({ refused: 5 })
        expect(lookups()).equal(2)
        name([two], 600)
        clock.advance(1000)
        expect(await send()).equal(two)
      })

      it('spreads requests over all addresses, new ones included', async () => {
        for (const address of [one, two, three]) await serve(address)
        name([one])
        await send()
        name([three, one, two])
        clock.advance(2000)
        const seen = new Set<string>()
        await until(async () => seen.add(await send()).size === 3)
        expect(await tally(9)).deep.equal({ [one]: 3, [two]: 3, [three]: 3 })
      })

      it('loses no request to dead addresses, and tries them only occasionally', async () => {
        await serve(one)
        name([one, two, '::1'], 600)
        expect(await tally(20)).deep.equal({ [one]: 20 })
        expect(counters.get('upstreamNotOpened')).most(1)
        await serve(two)
        clock.advance(11_000)
        await retryUntil(send, (address) => address === two, { pause: async () => clock.advance(100) })
      })

      it('abandons an address that drops packets once the name has another, without using up a retry @slow', async () => {
        const deaf = await deafServer(three)
        try {
          port = deaf.port
          await serve(two)
          name([three], 600)
          await resolver.resolve('api.test')
          const result = send(0)
          for (const answer of [[three], [], [two]]) {
            await setImmediate()
            name(answer, 600)
            const before = lookups()
            clock.advance(1000)
            await until(() => lookups() > before)
            await resolver.resolve('api.test').catch(() => [])
          }
          expect(await result).equal(two)
          expect(counters.get('upstreamNotOpened')).equal(1)
        } finally {
          await deaf.stop()
        }
      })

      it('abandons an address that drops packets for one that accepts, without using up a retry @slow', async () => {
        const deaf = await deafServer(three)
        try {
          port = deaf.port
          await serve('::1')
          name([two, three, '::1'], 600)
          // The IPv6 address arrives in a reply of its own, which the advancing clock could overtake.
          // After this lookup, the next one starts with `three`.
          await resolver.resolve('api.test')
          const result = send(0)
          const pause = () => setImmediate().then(() => clock.advance(5))
          await until(() => counters.get('retries') > 0, { pause })
          expect([await result, counters.get('retries')]).deep.equal(['::1', 1])
        } finally {
          await deaf.stop()
        }
      })

      if (each === 'TCP') return

      it('does not look up a name with a time to live of 0 for each request', async () => {
        await serve(one)
        name([one], 0)
        await tally(10)
        expect(lookups()).equal(1)
      })

      it('replaces a connection after its maximum number of requests', async () => {
        start({ requestsMax: 3 })
        await serve(one)
        name([one], 600)
        await tally(3)
        expect(sockets).length(1)
        clock.advance(1000)
        await send()
        await until(() => sockets.length === 2 && sockets[0]?.destroyed === true)
      })
    })
  }

  it('keeps a connection that opens while the node is paused @slow', async () => {
    protocol = 'HTTP/1.1'
    await serve(one)
    name([one, '::1'], 600)
    const pause = () => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1200)
      clock.hold(1200)
    }
    const onSocket = (message: unknown) => {
      unsubscribe('net.client.socket', onSocket)
      ;(message as { socket: Socket }).socket.once('connectionAttempt', () => setImmediate().then(pause))
    }
    subscribe('net.client.socket', onSocket)
    expect([await send(0), sockets.length]).deep.equal([one, 1])
  })

  it('avoids an address that accepts connections and drops their requests', async () => {
    protocol = 'HTTP/1.1'
    await serve(one)
    let dropped = 0
    await listen(
      net.createServer((socket) => socket.once('data', () => ++dropped && socket.destroy())),
      two,
    )
    name([one, two], 600)
    await until(async () => {
      expect(await send()).equal(one)
      return dropped > 0
    })
    expect([await tally(10), dropped]).deep.equal([{ [one]: 10 }, 1])
  })

  describe('with a retry budget', () => {
    let hanging: number

    /**
     * Sends 40 requests at once, and lets the hanging ones time out. Returns the number of denied retries.
     */
    async function deniedOfBurst(): Promise<number> {
      name([one, two], 600)
      let ended = 0
      for (let i = 0; i < 40; i++) void send(1).then(() => ended++)
      await eventually(() => expect(hanging + ended).equal(40))
      clock.advance(62_000)
      expect(counters.get('retries') + counters.get('retriesDenied')).equal(hanging)
      return counters.get('retriesDenied')
    }

    const hang = (address: string) =>
      listen(
        http.createServer(() => hanging++),
        address,
      )

    beforeEach(() => {
      ;[protocol, hanging] = ['HTTP/1.1', 0]
      start({ retryBudget: new RetryBudget(retryBudgetBuffer(), clock) })
    })

    it('retries a whole burst if one address hangs while another responds', async () => {
      await serve(one)
      await hang(two)
      expect(await deniedOfBurst()).equal(0)
    })

    it('limits the retries if all addresses hang', async () => {
      for (const address of [one, two]) await hang(address)
      expect(await deniedOfBurst()).equal(30)
    })
  })

  it('opens no more than `socketsMax` connections over HTTP/2', async () => {
    protocol = 'HTTP/2'
    start({ socketsMax: 2 })
    const settings = { maxConcurrentStreams: 1 }
    await listen(
      http2.createServer({ settings }, (_request, response) => response.end(one)),
      one,
    )
    name([one])
    expect(await Promise.all(Array.from({ length: 6 }, () => send()))).deep.equal(Array(6).fill(one))
    expect(sockets.length).most(2)
  })
})
