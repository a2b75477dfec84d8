// Tests which keep-alive connection a request gets if it cannot be retried, on real sockets and with a frozen
// clock.

import http from 'node:http'
import net, { type AddressInfo, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { Headers } from '../../../../src/proxy/http/headers.ts'
import type { UpstreamUrl } from '../../../../src/proxy/http/upstream.ts'
import { HostResolver } from '../../../../src/proxy/outbound/host-resolver.ts'
import type { HttpOutbound } from '../../../../src/proxy/outbound/http-outbound.ts'
import { counterCount, ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { createOutbound, upstreamAt } from '../../../support/proxy/outbound.ts'
import { eventually, nextEvent, until } from '../../../support/wait.ts'

describe('keep-alive upstream connections', () => {
  let server: http.Server
  let sockets: Socket[]
  let keepAlive: string | undefined
  /** Responses are delayed until this resolves. */
  let answering: Promise<void> | undefined
  let clock: ManualClock
  let counters: ProxyCounters
  let outbound: HttpOutbound
  let upstream: UpstreamUrl

  beforeEach(async () => {
    sockets = []
    keepAlive = undefined
    answering = undefined
    server = http.createServer(async (_request, response) => {
      await answering
      response.setHeader('Connection', 'keep-alive')
      if (keepAlive) response.setHeader('Keep-Alive', keepAlive)
      response.end()
    })
    // Only the gateway should close connections.
    server.keepAliveTimeout = 0
    server.on('connection', (socket) => sockets.push(socket))
    await nextEvent(server.listen(0, '127.0.0.1'), 'listening')
    clock = new ManualClock()
    const numbers = new Float64Array(counterCount)
    counters = new ProxyCounters(numbers)
    outbound = createOutbound({ clock, counters: numbers })
    upstream = upstreamAt(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  })
  afterEach(() => {
    outbound.stop()
    server.close()
  })

  /** Resolves with the number of connections that the upstream has seen by then. */
  function send(method: string): Promise<number> {
    const headers = Headers.from(['Host', 'test'])
    const request = { upstream, method, target: '/', headers, body: null, trailers: () => [], upgrade: null }
    return new Promise((resolve, reject) => {
      outbound.send(request, {
        onInformational() {},
        onRetry() {},
        onHead() {},
        onData: () => true,
        onUpgrade: () => undefined,
        onEnd: () => resolve(sockets.length),
        onFailure: reject,
      })
    })
  }

  it('sends a POST on a keep-alive connection only after an idle time that the upstream has allowed before', async () => {
    expect(await send('POST')).equal(1)
    expect(await send('POST')).equal(1)
    clock.advance(501)
    expect(await send('GET')).equal(1)
    clock.advance(501)
    expect(await send('POST')).equal(2)
    // The first one stays open meanwhile.
    clock.advance(10_000)
    expect(await send('POST')).equal(3)
    clock.advance(7000)
    expect(await send('POST')).equal(3)
  })

  it('sends no POST on a keep-alive connection after an idle time at which the upstream has closed one', async () => {
    await send('POST')
    clock.advance(20_000)
    for (const socket of sockets) socket.end()
    await eventually(() => expect(counters.get('upstreamOpen')).equal(0))
    expect(await send('POST')).equal(2)
    clock.advance(900)
    sockets[1]?.end()
    await eventually(() => expect(counters.get('upstreamOpen')).equal(0))
    expect(await send('POST')).equal(3)
    clock.advance(451)
    expect(await send('POST')).equal(4)
  })

  it('sends a POST on a keep-alive connection within the time of the Keep-Alive header', async () => {
    keepAlive = 'max=100, timeout=5'
    await send('POST')
    clock.advance(3900)
    expect(await send('POST')).equal(1)
    clock.advance(4001)
    expect(await send('POST')).equal(2)
  })

  it('keeps connections up to the limit, however many others wait for their responses', async () => {
    const numbers = new Float64Array(counterCount)
    counters = new ProxyCounters(numbers)
    outbound = createOutbound({ clock, counters: numbers, keptMax: 2 })
    const hanging = Promise.withResolvers<void>()
    answering = hanging.promise
    let requests = 0
    server.on('request', () => requests++)
    const waiting = Array.from({ length: 4 }, () => send('GET'))
    await until(() => requests === 4)
    answering = undefined
    expect([await send('GET'), await send('GET')]).deep.equal([5, 5])
    hanging.resolve()
    await Promise.all(waiting)
    await eventually(() => expect(counters.get('upstreamOpen')).within(1, 2))
  })

  it('sends no POST right after HEAD, after which some upstreams close the connection', async () => {
    await send('HEAD')
    expect(await send('POST')).equal(2)
    expect(await send('GET')).equal(2)
  })

  it('retries any request on a new connection if the keep-alive connection closes before anything was sent', async () => {
    await send('POST')
    const other = net.connect((server.address() as AddressInfo).port, '127.0.0.1')
    await nextEvent(other, 'connect')
    await eventually(() => expect(sockets.length).equal(2))
    const reply = new Promise<number>((resolve) => other.once('data', () => resolve(send('POST'))))
    // Both events arrive in one event loop iteration. The close comes after the request has got its
    // connection, and before it is written.
    sockets[1]?.write('x')
    sockets[0]?.destroy()
    expect(await reply).equal(3)
    other.destroy()
  })

  for (const state of ['idle', 'in use']) {
    it(`closes a keep-alive connection ${state} when the upstream's name has other addresses`, async () => {
      let address = '127.0.0.1'
      const resolver = new HostResolver({ clock })
      resolver.resolve = async () => [{ address, family: 4 }]
      outbound = createOutbound({ clock, resolver })
      const { port } = server.address() as AddressInfo
      upstream = upstreamAt(`http://moves.test:${port}`)
      expect(await send('GET')).equal(1)
      for (let i = 0; i < 12; i++) {
        clock.advance(1000)
        expect(await send('GET')).equal(1)
      }
      const { promise, resolve } = Promise.withResolvers<void>()
      if (state === 'in use') answering = promise
      const last = send('GET')
      if (state === 'idle') await last
      address = '127.0.0.2'
      clock.advance(5000)
      await setImmediate()
      clock.advance(1000)
      resolve()
      expect(await last).equal(1)
      await until(() => sockets[0]?.destroyed === true)
      expect(await send('GET').catch((error) => error.reason)).equal('refused')
    })
  }
})
