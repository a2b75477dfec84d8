// Requests on a route with `request_buffering`, on real sockets. The clock is frozen unless a test moves
// it.
import { randomBytes } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { expect } from 'chai'
import type { Row } from '../../../src/base/json.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import type { Exchange } from '../../../src/proxy/outbound/outbound.ts'
import { type Counter, ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { freePort } from '../../support/network/free-port.ts'
import { TestGateway, type TestGatewayOptions } from '../../support/proxy/gateway.ts'
import { forEachProtocol } from '../../support/proxy/protocol-variants.ts'
import { type PendingExchange, readFullResponse } from '../../support/proxy/raw-http.ts'
import { eventually, nextEvent, until } from '../../support/wait.ts'

const pauseMs = 10_000
const heldBytesMax = 150_000
const sizes = { 'a small body': 1000, 'a body in memory': 140_000, 'a body on disk': 600_000 }

const resumable = ['Upload-Offset', '0']
/** The method and the headers of each kind of request. */
const goingOnInPart = [
  ['PUT', resumable],
  ['POST', ['Upload-Length', '7']],
  ['POST', ['Upload-Complete', '?1']],
] as const
const waitingForTheRest = [
  ['PUT', []],
  ['POST', []],
  ['PATCH', []],
  ['PUT', ['Content-Range', 'bytes 0-6/7']],
  ['PUT', ['Upload-Length', '7']],
  ['PATCH', ['Upload-Complete', '?1']],
] as const

const textOf = (bytes: number) => randomBytes(bytes / 2).toString('hex')

const refuses = definePlugin({ name: 'refuses', phases: { access: () => ({ status: 403, body: {} }) } })

forEachProtocol('buffered uploads', (way) => {
  let upstream: Upstream
  let gateway: TestGateway
  let clock: ManualClock
  let service: Row
  let route: Row
  let newest: Exchange
  let begun: PendingExchange[]
  /** Returns the bytes that the gateway has read of the newest body. */
  let readBytes: () => number
  /** The requests of the service, also incomplete ones. */
  let seen: { readonly request: IncomingMessage; body: string }[]

  async function start(options: TestGatewayOptions = {}): Promise<void> {
    begun = []
    seen = []
    readBytes = () => 0
    clock = new ManualClock()
    upstream = await new Upstream(await freePort()).start()
    upstream.answer = (request, response) => {
      const entry = { request, body: '' }
      seen.push(entry)
      request.on('data', (chunk) => (entry.body += chunk)).on('end', () => response.end())
    }
    gateway = new TestGateway({ lane: way.lane, clock, heldBytesMax, plugins: [refuses], ...options })
    const send = gateway.outbound.send.bind(gateway.outbound)
    gateway.outbound.send = (request, receiver) => {
      const exchange = send(request, receiver)
      newest = exchange
      readBytes = () => exchange.bodyBytes
      return exchange
    }
    await gateway.start()
    service = gateway.add('services', { host: '127.0.0.1', port: upstream.port })
    route = gateway.add('routes', { hosts: ['test'], service: service.id as string })
  }

  afterEach(async () => {
    for (const exchange of begun) exchange.abandon()
    const gauges = ['open', 'heldBodyBytes', 'diskBodyBytes', 'upstreamInUse'] as const
    await eventually(() => expect(gauges.map(count)).deep.equal([0, 0, 0, 0]))
    const stopped = gateway.stop()
    clock.advance(1000)
    await stopped
    await upstream.stop()
  })

  const count = (counter: Counter) => new ProxyCounters(gateway.counters).get(counter)
  const matches = (body: string) => seen.map((entry) => entry.body === body)

  function begin(length: number, more: readonly string[] = [], method = 'PUT'): PendingExchange {
    const headers = ['Host', 'test', 'Content-Length', String(length), ...more]
    const exchange = way.begin(gateway, '/', { method, headers, isOpen: true })
    begun.push(exchange)
    return exchange
  }

  /** Leaves an upload open that lacks three bytes after `part`. */
  async function upload(
    part: string,
    method?: string,
    more: readonly string[] = [],
  ): Promise<PendingExchange> {
    const exchange = begin(part.length + 3, more, method)
    exchange.body.write(part)
    await until(() => readBytes() === part.length)
    return exchange
  }

  /** Over HTTP/2, `abandon` first ends the stream, which makes a short body malformed. */
  function cut(exchange: PendingExchange): void {
    if (way.isHttp2) exchange.body.destroy()
    else exchange.abandon()
  }

  function finish(exchange: PendingExchange) {
    exchange.body.end('end')
    return readFullResponse(exchange)
  }

  /** Completes an upload while another request has the only connection, until `release`. */
  async function queueUpload() {
    const { answer } = upstream
    const blocked = Promise.withResolvers<() => void>()
    upstream.answer = (request, response) =>
      request.resume().on('end', () => blocked.resolve(() => response.end()))
    begin(3).body.end('end')
    const release = await blocked.promise
    upstream.answer = answer
    const part = textOf(600_000)
    const exchange = await upload(part)
    exchange.body.end('end')
    await until(() => newest.awaitsBody === false)
    return { body: `${part}end`, exchange, release }
  }

  /** Resolves when the gateway has noticed that the client of the newest request has left. */
  function leave(exchange: PendingExchange): Promise<void> {
    const breakOff = newest.finishWithoutClient?.bind(newest)
    return new Promise((resolve) => {
      newest.finishWithoutClient = (isUnfinished) => {
        resolve()
        return breakOff?.(isUnfinished)
      }
      exchange.abandon()
    })
  }

  /** The service closes the connection of its next request after the first bytes of the body. */
  function failOnce(): void {
    const { answer } = upstream
    upstream.answer = (request) => {
      upstream.answer = answer
      request.once('data', () => request.socket.destroy())
    }
  }

  it("buffers a steady slow client's upload before it contacts the service, and counts that time as proxy latency", async () => {
    await start()
    const exchange = begin(7, resumable)
    for (let bytes = 1; bytes <= 4; bytes++) {
      exchange.body.write('x')
      await until(() => readBytes() === bytes)
      clock.advance(pauseMs - 1000)
    }
    expect([upstream.connections, gateway.gateway.countOpen(0)]).deep.equal([0, []])
    const { headers } = await finish(exchange)
    expect(headers).include({ 'x-kong-proxy-latency': '36000', 'x-kong-upstream-latency': '0' })
    expect(matches('xxxxend')).deep.equal([true])
  })

  for (const [title, bytes] of Object.entries(sizes)) {
    it(`starts streaming ${title} when the client of a resumable upload pauses`, async () => {
      await start({ outbound: { uploadPauseMs: 1 } })
      const part = textOf(bytes)
      const exchange = await upload(part, 'PATCH', resumable)
      expect(upstream.connections).equal(0)
      await until(() => clock.hasTimerIn(1))
      clock.advance(1)
      await until(() => seen[0]?.body === part)
      expect(await finish(exchange)).include({ status: 200 })
      expect(matches(`${part}end`)).deep.equal([true])
    })

    it(`gives the service all received bytes of ${title} whose resumable upload is aborted`, async () => {
      await start()
      const part = textOf(bytes)
      const exchange = await upload(part, 'PATCH', resumable)
      expect(upstream.connections).equal(0)
      cut(exchange)
      await until(() => seen[0]?.request.destroyed === true && count('open') === 0)
      expect([matches(part), seen[0]?.request.complete]).deep.equal([[true], false])
      expect(gateway.lines.filter(({ sentence }) => sentence !== 'a client was refused')).deep.equal([])
    })

    it(`gives the service nothing of ${title} whose ordinary upload is aborted`, async () => {
      await start()
      cut(await upload(textOf(bytes)))
      await until(() => count('open') === 0)
      expect(upstream.connections).equal(0)
    })
  }

  for (const [method, headers] of goingOnInPart)
    it(`passes on a paused ${method} with ${headers[0]}`, async () => {
      await start()
      await upload('part', method, headers)
      clock.advance(pauseMs)
      await until(() => seen[0]?.body === 'part')
    })

  for (const [method, headers] of waitingForTheRest)
    it(`holds a paused ${method} with ${headers[0] ?? 'a length'} until its end, and drops one that is aborted`, async () => {
      await start()
      const paused = await upload('part', method, headers)
      clock.advance(2 * pauseMs)
      expect(newest.awaitsBody).equal(true)
      cut(await upload('lost', method, headers))
      await until(() => count('open') === 1)
      expect(await finish(paused)).include({ status: 200 })
      expect([matches('partend'), upstream.connections]).deep.equal([[true], 1])
    })

  it('gives the service nothing of a resumable upload without a length that pauses and is aborted', async () => {
    await start()
    const headers = ['Host', 'test', 'Transfer-Encoding', 'chunked', ...resumable]
    const exchange = way.begin(gateway, '/', { method: 'PATCH', headers, isOpen: true })
    begun.push(exchange)
    exchange.body.write('part')
    await until(() => readBytes() === 4)
    clock.advance(2 * pauseMs)
    cut(exchange)
    await until(() => count('open') === 0)
    expect(upstream.connections).equal(0)
  })

  it('gives a stalled upload 408, does not forward it, and logs how to make the route stream it', async () => {
    await start({ limits: { upload: { graceMs: 2 * pauseMs, bytesPerSecond: 0 } } })
    const exchange = await upload('part', 'POST')
    while (gateway.lines.length === 0 && clock.now() < 3 * pauseMs) clock.advance(100)
    expect(await readFullResponse(exchange)).include({ status: 408 })
    exchange.abandon()
    await until(() => count('open') === 0)
    expect(upstream.connections).equal(0)
    expect(gateway.lines[0]?.fields.remedy).include('request_buffering: false')
  })

  for (const [silentMs, more, requests] of [
    [500, [], 2],
    [2000, [], 1],
    [2000, resumable, 2],
  ] as const)
    it(`makes ${requests} attempts at a streamed PUT with ${more[0] ?? 'a length'} after ${silentMs} ms of silence`, async () => {
      await start()
      gateway.catalog.put('gateway_routes', { ...route, request_buffering: false })
      const exchange = await upload('pa', 'PUT', more)
      clock.advance(5000)
      exchange.body.write('r')
      await until(() => seen[0]?.body === 'par')
      clock.advance(silentMs)
      seen[0]?.request.socket.destroy()
      if (requests === 1) expect(await readFullResponse(exchange)).include({ status: 502 })
      else await until(() => seen[1]?.body === 'par')
      expect(upstream.requests).equal(requests)
    })

  if (!way.isHttp2)
    it('gives the service the bytes that arrive just before the end of the connection', async () => {
      await start()
      const part = textOf(400_000)
      const exchange = begin(500_000, resumable)
      exchange.body.write(part, () => exchange.abandon())
      await until(() => seen[0]?.request.destroyed === true)
      expect(matches(part)).deep.equal([true])
    })

  for (const [title, bytes] of Object.entries(way.isHttp2 ? {} : sizes))
    it(`gives the service all of ${title} whose client does not wait for the response`, async () => {
      await start()
      const part = textOf(bytes)
      const exchange = await upload(part, 'POST')
      exchange.body.write('end', () => exchange.abandon())
      await until(() => seen[0]?.request.complete === true && count('open') === 0)
    })

  it('closes the connection to the service when the client disconnects after its upload', async () => {
    await start()
    const whole = new Promise<IncomingMessage>((resolve) => {
      upstream.answer = (request) => request.resume().on('end', () => resolve(request))
    })
    const exchange = await upload('part')
    exchange.body.end('end')
    const { socket } = await whole
    exchange.abandon()
    await until(() => socket.destroyed && count('open') === 0)
    expect([count('retries'), gateway.lines]).deep.equal([0, []])
  })

  it('gives the service a complete upload whose client disconnects before it is passed on', async () => {
    await start({ outbound: { socketsMax: 1 } })
    const { body, exchange, release } = await queueUpload()
    await leave(exchange)
    release()
    await until(() => count('open') === 0)
    await eventually(() => expect(matches(body)).deep.equal([true]))
  })

  it('drops a complete upload whose client gives up waiting for a busy service', async () => {
    await start({ outbound: { socketsMax: 1 } })
    const { exchange, release } = await queueUpload()
    clock.advance(2000)
    await leave(exchange)
    release()
    await until(() => count('open') === 0)
    expect(upstream.requests).equal(1)
  })

  it('does not retry an upload that was aborted', async () => {
    await start()
    failOnce()
    const exchange = await upload(textOf(400_000), 'PUT', resumable)
    cut(exchange)
    await until(() => count('open') === 0 && upstream.requests > 0)
    expect([upstream.requests, count('retries')]).deep.equal([1, 0])
  })

  it('ends an upload that was aborted if its service is down', async () => {
    await start()
    const exchange = await upload('part', 'PUT', resumable)
    await upstream.stop()
    cut(exchange)
    await until(() => count('open') === 0)
    expect(count('retries')).equal(0)
  })

  it('lets no service wait for a stalled client if pauses have no limit', async () => {
    // No write ends while the clock jumps, so the other timeouts of the connection must be longer.
    const limits = { upload: { graceMs: 2 * pauseMs, bytesPerSecond: 0 } }
    await start({ limits, outbound: { uploadPauseMs: Infinity } })
    const exchange = await upload('part', 'PATCH', resumable)
    const isSent = () => gateway.gateway.countOpen(0).length > 0
    while (!isSent() && clock.now() < 3 * pauseMs) clock.advance(100)
    expect(clock.now()).at.least(2 * pauseMs)
    expect(await readFullResponse(exchange)).include({ status: 408 })
    await until(() => seen[0]?.request.destroyed === true)
    expect(matches('part')).deep.equal([true])
  })

  for (const diskBytes of [0, 200_000])
    it(`switches to streaming for a body that fills the memory and ${diskBytes} bytes of disk`, async () => {
      await start({ budgetBytes: 100_000, diskBytes })
      const part = textOf(800_000)
      const exchange = await upload(part)
      await until(() => seen[0]?.body === part)
      expect(await finish(exchange)).include({ status: 200 })
      expect([matches(`${part}end`), count('bodiesRefused')]).deep.equal([[true], 0])
    })

  for (const [method, status] of Object.entries({ PUT: 200, POST: 502 }))
    it(`responds with ${status} to a large ${method} whose first attempt fails`, async () => {
      await start()
      failOnce()
      const part = textOf(600_000)
      expect(await finish(await upload(part, method))).include({ status })
      expect(matches(`${part}end`)).deep.equal(status === 200 ? [true] : [])
    })

  it('passes on an early response of the service', async () => {
    await start()
    upstream.answer = (_request, response) => response.writeHead(413, { Connection: 'close' }).end('large')
    expect(await finish(await upload(textOf(600_000)))).include({ status: 413, body: 'large' })
  })

  it('responds to Expect without contacting the service', async () => {
    await start()
    const exchange = begin(3, ['Expect', '100-continue'])
    await nextEvent(exchange.body, 'continue')
    expect(upstream.connections).equal(0)
    expect(await finish(exchange)).include({ status: 200 })
    expect(seen[0]?.request.headers).not.property('expect')
  })

  if (!way.isHttp2)
    it('responds to Expect for an empty body too, as nginx does', async () => {
      await start()
      const { status, informed } = await readFullResponse(begin(0, ['Expect', '100-continue']))
      expect([informed.length, status]).deep.equal([1, 200])
    })

  it('sends no 100 Continue for a request that a plugin rejects', async () => {
    await start()
    gateway.add('plugins', { name: 'refuses', config: {} })
    const answer = await readFullResponse(begin(600_000, ['Expect', '100-continue']))
    expect(answer).deep.include({ status: 403, informed: [] })
  })

  it('sends nothing of an upload that an administrator terminates', async () => {
    await start()
    const exchange = await upload(textOf(200_000))
    const ended = gateway.gateway.endRequests({ kind: 'route', ids: [route.id as string] })
    expect(await readFullResponse(exchange)).include({ status: 503 })
    await ended
    exchange.abandon()
    await until(() => count('open') === 0)
    expect(upstream.connections).equal(0)
  })

  it('follows a service that has moved during the upload', async () => {
    await start()
    const exchange = await upload('part')
    const old = upstream
    upstream = await new Upstream().start()
    gateway.catalog.put('gateway_services', { ...service, port: upstream.port })
    await old.stop()
    expect(await finish(exchange)).include({ status: 200 })
    expect(upstream.seen[0]).nested.include({ body: 'partend', 'headers.host': `127.0.0.1:${upstream.port}` })
  })

  it('streams at once without request_buffering', async () => {
    await start()
    gateway.catalog.put('gateway_routes', { ...route, request_buffering: false })
    const exchange = await upload('part')
    await until(() => seen[0]?.body === 'part')
    expect(await finish(exchange)).include({ status: 200 })
  })
})
