// Tests everything that buffers a body against the worker's memory budget, on real sockets. The clock is
// frozen unless a test moves it. The worker has no disk here; body-disk.test.ts gives it one.
import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import net, { type AddressInfo } from 'node:net'
import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import fc from 'fast-check'
import type { JsonObject } from '../../../src/base/json.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import { standstillMs } from '../../../src/proxy/http/body-queue.ts'
import { type Counter, ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { causeOf } from '../../../src/reports/request-failure.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { fairClock } from '../../support/base/fair-clock.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { luaOptions } from '../../support/plugins/lua-gateway.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { route } from '../../support/proxy/models.ts'
import { forEachProtocol } from '../../support/proxy/protocol-variants.ts'
import { type PendingExchange, type RawRequest, readFullResponse } from '../../support/proxy/raw-http.ts'
import { eventually, until } from '../../support/wait.ts'

/** A route has capacity for two bodies, and a third exceeds it. */
const budgetBytes = 500_000
const body = 'x'.repeat(200_000)
const heldBytesMax = 32 * 2 ** 20

const plugins = [
  definePlugin({
    name: 'reads',
    phases: { access: (request) => request.readBody().then(() => undefined) },
  }),
  definePlugin({ name: 'changes', phases: { headers: (response) => response.changeBody((body) => body) } }),
  definePlugin({
    name: 'fails',
    priority: 1,
    phases: {
      access() {
        throw new Error('on purpose')
      },
    },
  }),
]

forEachProtocol('the budget for bodies', (way) => {
  let upstream: Upstream
  let gateway: TestGateway
  let clock: ManualClock
  let begun: PendingExchange[]

  beforeEach(async () => {
    begun = []
    upstream = await new Upstream().start()
    await startGateway()
  })
  afterEach(async () => {
    await abandonAll()
    await stopGateway()
    await upstream.stop()
  })

  async function startGateway(): Promise<void> {
    clock = new ManualClock()
    const lua = luaOptions({ heldBytesMax })
    gateway = await new TestGateway({
      lane: way.lane,
      clock,
      responseCache: undefined,
      budgetBytes,
      diskBytes: 0,
      heldBytesMax,
      plugins,
      lua,
    }).start()
  }

  /** An HTTP/2 client with an unread response keeps its side open, so the grace period has to pass. */
  async function stopGateway(): Promise<void> {
    const stopped = gateway.stop()
    clock.advance(1000)
    await stopped
  }

  const count = (counter: Counter) => new ProxyCounters(gateway.counters).get(counter)

  /** Every byte must be returned to the budget. */
  async function abandonAll(): Promise<void> {
    for (const exchange of begun.splice(0)) exchange.abandon()
    let left: number[] = []
    await until(() => {
      // A paused connection does not show that its client has left.
      if (count('bodiesWaiting') > 0) clock.advance(standstillMs)
      left = [count('heldBodyBytes'), count('bodiesWaiting')]
      return count('open') === 0
    })
    expect(left).deep.equal([0, 0])
  }

  async function addRoute(path: string, configs: Record<string, JsonObject>, port = upstream.port) {
    const service = gateway.add('services', {
      host: '127.0.0.1',
      port,
      retries: 1,
      read_timeout: 600_000,
      write_timeout: 600_000,
      connect_timeout: 600_000,
    })
    const { id } = gateway.add('routes', { service: service.id as string, paths: [path], strip_path: false })
    for (const [name, given] of Object.entries(configs)) {
      const isOwn = plugins.some((plugin) => plugin.name === name)
      gateway.add('plugins', {
        name,
        route: id as string,
        config: isOwn ? given : await route.complete(name, given),
      })
    }
  }

  function begin(path: string, asked?: RawRequest): PendingExchange {
    const exchange = way.begin(gateway, path, asked)
    exchange.answer.catch(() => undefined)
    begun.push(exchange)
    return exchange
  }

  const ask = (path: string, asked?: RawRequest) => readFullResponse(begin(path, asked))
  const post = (path: string, sent: string | string[] = body) => ask(path, { method: 'POST', body: sent })
  const beginUpload = (path: string) => begin(path, { method: 'POST', body: [body], isOpen: true })

  /** Begins uploads without a length, one after the other, and leaves them open. */
  async function stall(path: string, uploads: number): Promise<PendingExchange[]> {
    const stalled: PendingExchange[] = []
    while (stalled.length < uploads) {
      const bytes = count('heldBodyBytes') + body.length
      stalled.push(beginUpload(path))
      await eventually(() => expect(count('heldBodyBytes')).equal(bytes))
    }
    return stalled
  }

  /** Adds a route that has no capacity left. Its plugins read the bodies of requests. */
  async function addFullRoute(configs: Record<string, JsonObject> = {}, port?: number) {
    await addRoute('/full', { reads: {}, ...configs }, port)
    return stall('/full', 3)
  }

  async function afterTheWait<T>(answer: Promise<T>): Promise<T> {
    await eventually(() => expect(count('bodiesWaiting')).equal(1))
    clock.advance(standstillMs)
    return answer
  }

  function respondWith(bytes: string | Buffer, headers: Record<string, string> = {}): void {
    upstream.answer = (request, response) =>
      request
        .resume()
        .on('end', () => response.writeHead(200, { 'Content-Type': 'text/plain', ...headers }).end(bytes))
  }

  it('rejects a body that finds no free memory for buffering, and does not send it in chunks', async () => {
    await addRoute('/plain', {})
    await stall('/plain', 3)
    expect(await afterTheWait(post('/plain', [body, 'end']))).include({ status: 503 })
    expect(upstream.requests).equal(0)
  })

  it('rejects a body that a plugin needs after the wait, and reports why', async () => {
    await addFullRoute()
    const { status, headers } = await afterTheWait(post('/full'))
    expect([status, headers['retry-after'], count('bodiesRefused')]).deep.equal([503, '1', 1])
    expect(gateway.refusals.take().map(causeOf)).deep.equal([
      'the node had no room left for the bodies of this route: 503',
    ])
  })

  it('passes a waiting body when another request ends', async () => {
    const [first] = (await addFullRoute()) as [PendingExchange]
    const waiting = post('/full')
    await eventually(() => expect(count('bodiesWaiting')).equal(1))
    first.body.end()
    await readFullResponse(first)
    expect(await waiting).include({ status: 200 })
  })

  it('serves another route, and small bodies, while the uploads of one route stall', async () => {
    await addFullRoute()
    await addRoute('/healthy', { reads: {} })
    begin('/full', { method: 'POST', body })
    await eventually(() => expect(count('bodiesWaiting')).equal(1))
    const responses = [await post('/healthy', 'x'.repeat(70_000)), await post('/full', 'small')]
    expect(responses.map(({ status }) => status)).deep.equal([200, 200])
  })

  it('passes a single body that is larger than the budget, read ahead or for plugins @slow', async () => {
    await addRoute('/plain', {})
    await addRoute('/both', { reads: {}, changes: {} })
    for (const path of ['/plain', '/both']) {
      expect(await post(path, Array(5).fill(body))).include({ status: 200 })
      expect(upstream.seen.at(-1)?.headers).include({ 'content-length': '1000000' })
      await eventually(() => expect(count('open')).equal(0))
    }
  })

  it('sends a body that a plugin has read with its length, and retries it, without using more memory', async () => {
    await addRoute('/read', { reads: {} })
    await stall('/read', 1)
    const answer = upstream.answer
    upstream.answer = (request) => {
      upstream.answer = answer
      request.resume().on('end', () => request.socket.destroy())
    }
    expect(await ask('/read', { method: 'PUT', body: [body] })).include({ status: 200 })
    expect(upstream.seen.at(-1)?.headers).include({ 'content-length': String(body.length) })
    expect(count('bodiesNotHeld')).equal(0)
  })

  it('lets no request bypass a security plugin if its body finds no free memory @slow', async () => {
    const anonymous = gateway.add('consumers', { username: 'bob' }).id as string
    gateway.add('hmacauth_credentials', { consumer: anonymous, username: 'bob', secret: 'secret' })
    const guards: Record<string, JsonObject> = {
      'key-auth': { key_in_body: true, anonymous },
      'hmac-auth': { validate_request_body: true, anonymous },
      'pre-function': { access: ['pcall(kong.request.get_body) pcall(ngx.req.read_body)'] },
      'post-function': { access: ['xpcall(kong.request.get_raw_body, tostring)'] },
    }
    const date = new Date(fairClock.now()).toUTCString()
    const signature = createHmac('sha256', 'secret').update(`date: ${date}`).digest('base64')
    const authorization = `hmac username="bob", algorithm="hmac-sha256", headers="date", signature="${signature}"`
    const headers = Object.entries({
      host: 'test',
      'content-type': 'application/json',
      date,
      authorization,
    }).flat()
    const asked = { method: 'POST', body: [body], headers }
    for (const [name, config] of Object.entries(guards)) {
      await addRoute(`/${name}`, { [name]: config })
      for (const bytes of [1, 2, 3].map((uploads) => uploads * body.length)) {
        begin(`/${name}`, { ...asked, isOpen: true })
        await eventually(() => expect(count('heldBodyBytes')).equal(bytes))
      }
      expect(await afterTheWait(ask(`/${name}`, asked)), name).include({ status: 503 })
      await abandonAll()
    }
    expect(upstream.requests).equal(0)
  })

  it('does not retry a body that it had no memory to keep', async () => {
    await addRoute('/plain', {})
    upstream.answer = (request) => request.resume().on('end', () => request.socket.destroy())
    const attempts = async () => {
      const before = upstream.requests
      await ask('/plain', { method: 'PUT', body })
      return upstream.requests - before
    }
    expect(await attempts()).equal(2)
    await eventually(() => expect(count('open')).equal(0))
    await stall('/plain', 2)
    expect(await attempts()).equal(1)
  })

  it('makes a body for an HTTP/1.0 server wait, since it cannot go in chunks', async () => {
    const old = net.createServer((socket) => socket.once('data', () => socket.end('HTTP/1.0 200 OK\r\n\r\n')))
    await once(old.listen(0, '127.0.0.1'), 'listening')
    try {
      await addRoute('/old', {}, (old.address() as AddressInfo).port)
      await ask('/old')
      await stall('/old', 3)
      expect(await afterTheWait(post('/old', [body]))).include({ status: 503 })
    } finally {
      old.close()
    }
  })

  it('makes a response that a plugin changes wait for free memory @slow', async () => {
    const [first] = await addFullRoute({ changes: {} })
    respondWith(body)
    expect(await afterTheWait(ask('/full'))).include({ status: 503 })
    const waiting = ask('/full')
    await eventually(() => expect(count('bodiesWaiting')).equal(1))
    first?.abandon()
    expect((await waiting).body === body).equal(true)
  })

  it('counts the decompressed copy of a small response', async () => {
    await addFullRoute({ changes: {} })
    respondWith(gzipSync(body), { 'Content-Encoding': 'gzip' })
    expect(await afterTheWait(ask('/full'))).include({ status: 503 })
  })

  it('counts a changed response until the client has received it @slow', async () => {
    await addRoute('/large', { changes: {} })
    respondWith(Buffer.alloc(heldBytesMax))
    const response = await begin('/large').answer
    expect(count('heldBodyBytes')).equal(heldBytesMax)
    response.body.resume()
    await eventually(() => expect(count('heldBodyBytes')).equal(0))
  })

  it('counts a body that was read ahead until the service has received it @slow', async () => {
    await addRoute('/plain', {})
    const { promise: arrived, resolve } = Promise.withResolvers<IncomingMessage>()
    upstream.answer = resolve
    begin('/plain', { method: 'POST', body: ['x'.repeat(heldBytesMax)] })
    const request = await arrived
    expect(count('heldBodyBytes')).equal(heldBytesMax)
    request.resume()
    await eventually(() => expect(count('heldBodyBytes')).equal(0))
    expect(count('open')).equal(1)
  })

  it('neither stores nor copies a response for proxy-cache without free memory', async () => {
    await addRoute('/full', { reads: {}, 'proxy-cache': { strategy: 'memory' } })
    respondWith(body)
    const statusOf = async (path: string) => {
      const response = await ask(path)
      expect(response.body === body).equal(true)
      return response.headers['x-cache-status']
    }
    await statusOf('/full/known')
    await stall('/full', 3)
    expect([await statusOf('/full/known'), await statusOf('/full/new')]).deep.equal(['Bypass', 'Miss'])
    await abandonAll()
    expect([await statusOf('/full/known'), await statusOf('/full/new')]).deep.equal(['Hit', 'Miss'])
  })

  it('counts the bodies that Lua reads and collects @slow', async () => {
    const code = { access: ['kong.request.get_raw_body()'], body_filter: ['kong.response.get_raw_body()'] }
    await addRoute('/lua', { 'pre-function': code })
    await stall('/lua', 3)
    expect(await afterTheWait(post('/lua'))).include({ status: 503 })
    respondWith(body)
    expect(
      await afterTheWait(
        ask('/lua').then(
          ({ status }) => status,
          () => 'cut',
        ),
      ),
    ).equal('cut')
  })

  it('returns every byte to the budget, however requests end @slow', async () => {
    upstream.answer = (request, response) =>
      request.resume().on('end', () => {
        const ending = request.url?.split('/')[2]
        if (ending === 'reset') request.socket.destroy()
        else if (ending !== 'hang') response.writeHead(200, { 'Content-Type': 'text/plain' }).write(body)
        if (ending === 'whole') response.end()
        else if (ending === 'cut') response.socket?.end()
      })
    const request = fc.record({
      path: fc.constantFrom('plain', 'both', 'fails', 'cached'),
      ending: fc.constantFrom('whole', 'cut', 'reset', 'hang', 'pause'),
      asked: fc.constantFrom<RawRequest>(
        {},
        { method: 'PUT', body },
        { method: 'PUT', body: [body, body] },
        { method: 'POST', body: [body], isOpen: true },
      ),
    })
    const property = fc.asyncProperty(
      fc.array(request, { minLength: 4 }),
      fc.boolean(),
      async (requests, timesOut) => {
        await addRoute('/plain', {})
        await addRoute('/both', { reads: {}, changes: {} })
        await addRoute('/fails', { reads: {}, fails: {} })
        await addRoute('/cached', { 'proxy-cache': { strategy: 'memory', request_method: ['GET'] } })
        for (const { path, ending, asked } of requests)
          readFullResponse(begin(`/${path}/${ending}`, asked)).catch(() => undefined)
        await eventually(() => expect(count('requests')).equal(requests.length))
        if (timesOut)
          await until(() => {
            clock.advance(700_000)
            return count('open') === 0
          })
        await abandonAll()
        // The time-outs also close the connection that HTTP/2 would use again.
        await stopGateway()
        await startGateway()
      },
    )
    await fc.assert(property, { numRuns: 25 })
  })
})
