// Tests the Admin API's limits for slow or greedy clients, over real sockets.
import type { Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import type { AdminLimits } from '../../../src/admin/listeners/admin-clients.ts'
import { AdminServer } from '../../../src/admin/listeners/admin-server.ts'
import type { LogFields } from '../../../src/base/logs/logger.ts'
import { MemoryStore } from '../../../src/testing/memory-store.ts'
import { adminSetup, startAdmin, type TestAdmin } from '../../support/admin/test-admin.ts'
import { fairClock } from '../../support/base/fair-clock.ts'
import { collect } from '../../support/proxy/gateway.ts'
import { ask, connect } from '../../support/proxy/raw-http.ts'
import { until } from '../../support/wait.ts'

describe('Admin API with slow clients', () => {
  let plain: TestAdmin
  let server: AdminServer
  let port: number
  let lines: { sentence: string; fields: LogFields }[]
  const sockets: Socket[] = []

  before(async () => {
    plain = await startAdmin(new MemoryStore())
    // This makes the responses large.
    for (let i = 0; i < 20; i++) {
      await plain.json('POST', '/services', {
        url: `http://a.com/${'x'.repeat(1000)}`,
      })
    }
  })
  after(() => plain.stop())
  afterEach(async () => {
    for (const socket of sockets.splice(0)) socket.destroy()
    await server.stop()
  })

  async function start(limits: Partial<AdminLimits>): Promise<void> {
    lines = []
    server = new AdminServer(
      adminSetup({ ...plain.options, clock: fairClock, logger: collect(lines) }),
      undefined,
      limits,
    )
    port = (await server.start({ host: '127.0.0.1', port: 0 })).port
  }

  async function client(text = ''): Promise<{ received: string; closed: boolean; socket: Socket }> {
    const socket = await connect(port)
    const made = { received: '', closed: false, socket }
    sockets.push(socket)
    socket.on('error', () => {}).once('close', () => (made.closed = true))
    socket.on('data', (chunk) => {
      made.received += String(chunk)
    })
    if (text !== '') socket.write(text)
    return made
  }

  const head = () => `Host: 127.0.0.1:${port}\r\n`
  const get = async () => (await ask(port, '/services', { headers: ['Host', `127.0.0.1:${port}`] })).status
  /** Begins a POST with this Content-Length, and sends the start of its body. */
  const post = (bytes: number) =>
    `POST /services HTTP/1.1\r\n${head()}Content-Type: application/json\r\nContent-Length: ${bytes}\r\n` +
    'Expect: 100-continue\r\n\r\n{'
  const inHand = ({ received }: { received: string }) => received.startsWith('HTTP/1.1 100')
  /** The logged reasons for which clients were disconnected. */
  const reasons = () =>
    lines
      .filter(({ sentence }) => sentence === 'Admin API client disconnected')
      .map(({ fields }) => fields.reason)

  it('responds with 408 after the time limits for head and body, and serves other clients meanwhile @slow', async () => {
    await start({ headMs: 1000, requestMs: 2000 })
    const slowHead = await client('GET /services HTTP/1.1\r\n')
    const slowBody = await client(post(1000))
    expect(await get()).to.equal(200)
    await until(() => slowHead.closed && slowBody.closed)
    expect([slowHead, slowBody].map(({ received }) => received.slice(0, 12))).to.deep.equal([
      'HTTP/1.1 408',
      'HTTP/1.1 100',
    ])
    expect(slowBody.received).to.match(/HTTP\/1.1 408 /)
  })

  it('responds to a request that waited during an event loop stall longer than the idle timeout @slow', async () => {
    await start({ idleMs: 10 })
    const request = `GET /services HTTP/1.1\r\n${head()}\r\n`
    const waiting = await client(request)
    await until(() => waiting.received.endsWith('}\n'))
    waiting.received = ''
    // After an immediate, the event loop runs the timers before it reads from sockets.
    await setImmediate()
    waiting.socket.write(request)
    // By default, node:http closes idle connections 1 s late.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1200)
    await until(() => waiting.closed || waiting.received.endsWith('}\n'))
    expect(waiting.received).to.match(/^HTTP\/1\.1 200 /)
  })

  it('disconnects a client that does not read the response, and logs that @slow', async () => {
    await start({ download: { graceMs: 100, bytesPerSecond: 1000 } })
    const reader = await client()
    reader.socket.pause()
    // Requests more responses than the socket buffers hold for a client that does not read.
    for (let i = 0; i < 10; i++) {
      reader.socket.write(`GET /services HTTP/1.1\r\n${head()}\r\n`.repeat(50))
    }
    await until(() => reasons().length > 0)
    expect(reasons()).to.deep.equal(['reads its response too slowly'])
    expect(await get()).to.equal(200)
  })

  it('closes the oldest connection without an open request when there are too many connections', async () => {
    await start({ connectionsMax: 2 })
    const busy = await client(post(1000))
    await until(() => inHand(busy))
    const idle = await client()
    const asking = await client(`GET /services HTTP/1.1\r\n${head()}\r\n`)
    await until(() => idle.closed && asking.received.startsWith('HTTP/1.1 200'))
    expect(busy.closed).to.equal(false)
    expect(reasons()).to.deep.equal(['too many connections'])
  })

  it('keeps the connections of tools that open one for each entity @slow', async () => {
    await start({})
    const clients = await Promise.all(Array.from({ length: 300 }, () => client()))
    // The second request shows that no connection was closed for a later one.
    for (const answers of [1, 2]) {
      for (const { socket } of clients) socket.write(`GET /robots.txt HTTP/1.1\r\n${head()}\r\n`)
      await until(() => clients.every(({ received }) => received.split('HTTP/1.1 200').length > answers))
    }
  })

  it('queues requests above the concurrency limit, and responds to all', async () => {
    await start({ requestsMax: 1 })
    const busy = await client(post(15))
    await until(() => inHand(busy))
    const gone = await client(`GET /services HTTP/1.1\r\n${head()}\r\n`)
    const waiting = await Promise.all([1, 2, 3].map(() => client(`GET /services HTTP/1.1\r\n${head()}\r\n`)))
    gone.socket.destroy()
    busy.socket.write('"a": 1 "b": 2}')
    await until(() => waiting.every(({ received }) => received.startsWith('HTTP/1.1 200')))
    expect(busy.received).to.include('HTTP/1.1 400')
  })

  it('responds to a request without a body although an empty last chunk follows it', async () => {
    await start({})
    const stray = await client(`GET /services HTTP/1.1\r\n${head()}\r\n0\r\n\r\n`)
    await until(() => stray.closed)
    expect(stray.received)
      .to.match(/^HTTP\/1\.1 200 /)
      .and.to.match(/\}\n$/)
    const garbage = await client('0\r\n\r\n')
    await until(() => garbage.closed)
    expect(garbage.received).to.match(/^HTTP\/1\.1 400 /)
  })

  it('reports that a URL with non-ASCII characters must be percent-encoded', async () => {
    await start({})
    for (const target of ['/consumers?username=café', '/consumers/café']) {
      const raw = await client(`GET ${target} HTTP/1.1\r\n${head()}\r\n`)
      await until(() => raw.received !== '')
      expect(raw.received).to.match(/^HTTP\/1\.1 400 /)
      await until(() => raw.closed)
      expect(JSON.parse(raw.received.split('\r\n\r\n')[1] ?? '').message).to.include('percent-encoded')
    }
  })

  it('rejects a new connection when every other one has an open request', async () => {
    await start({ connectionsMax: 1 })
    const busy = await client(post(15))
    await until(() => inHand(busy))
    expect(await get().catch((error) => error.code)).to.equal('ECONNRESET')
    busy.socket.write('"a": 1 "b": 2}')
    await until(() => busy.received.includes('HTTP/1.1 400'))
  })
})
