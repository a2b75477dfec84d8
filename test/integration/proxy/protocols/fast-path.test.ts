// Tests which requests Troop's own HTTP/1.1 parser (the fast path) handles, and how a connection falls back
// to node:http.
import { createHash } from 'node:crypto'
import { createServer, type Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { expect } from 'chai'
import { SharedBufferSocket } from '../../../../src/base/node-internals/shared-buffer-socket.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { TestGateway, type TestGatewayOptions } from '../../../support/proxy/gateway.ts'
import { forRoutesAndApis, type Subject } from '../../../support/proxy/models.ts'
import { ask, connect, connectTls, exchange } from '../../../support/proxy/raw-http.ts'
import { nextEvent, until } from '../../../support/wait.ts'

const get = 'GET / HTTP/1.1\r\nHost: test\r\n\r\n'
const last = 'GET /last HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n'

forRoutesAndApis('fast HTTP/1.1 parser', (model) => {
  let upstream: Upstream
  let gateway: TestGateway
  let subject: Subject

  async function start(options: TestGatewayOptions = {}): Promise<void> {
    gateway = await new TestGateway(options).start()
    subject = model.forward(gateway, { host: 'test', url: upstream.url })
  }

  beforeEach(async () => {
    upstream = await new Upstream().start()
  })
  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  const count = (name: 'fast' | 'requests') => new ProxyCounters(gateway.counters).get(name)

  /** The paths that were echoed, one for each response. */
  const paths = (received: string) => [...received.matchAll(/"url":"([^"]*)"/g)].map(([, path]) => path)

  /** Resolves with the data received since the last call, as soon as there is any. */
  async function heard(socket: Socket): Promise<string> {
    const [chunk] = (await nextEvent(socket, 'data')) as [Buffer]
    return chunk.toString('latin1')
  }

  for (const how of ['plain', 'tls'] as const) {
    it(`parses plain requests of one connection (${how})`, async () => {
      await start()
      const socket = await (how === 'tls' ? connectTls(gateway.tlsPort) : connect(gateway.port))
      for (let n = 1; n <= 3; n++) {
        socket.write(get)
        expect(await heard(socket)).match(/^HTTP\/1\.1 200 /)
        expect([count('fast'), count('requests')]).deep.equal([n, n])
      }
      socket.destroy()
    })

    it(`hands a connection over to node:http from its first unusual request on (${how})`, async () => {
      await start()
      const socket = await (how === 'tls' ? connectTls(gateway.tlsPort) : connect(gateway.port))
      const odd = 'POST / HTTP/1.1\r\nHost: test\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n'
      for (const [request, fast] of [
        [get, 1],
        [odd, 1],
        [get, 1],
      ] as const) {
        socket.write(request)
        expect(await heard(socket)).match(/^HTTP\/1\.1 200 /)
        expect(count('fast')).equal(fast)
      }
      expect(count('requests')).equal(3)
      socket.destroy()
    })
  }

  it('hands a request head that arrives in pieces over to node:http, without loss', async () => {
    await start()
    const socket = await connect(gateway.port)
    socket.write(get.slice(0, 20))
    // Long enough for this piece to arrive in a separate read.
    await fairClock.sleep(30)
    socket.write(get.slice(20))
    expect(await heard(socket)).match(/^HTTP\/1\.1 200 /)
    expect([count('fast'), count('requests')]).deep.equal([0, 1])
    socket.destroy()
  })

  it('responds to pipelined requests in order, and parses the first one itself', async () => {
    await start()
    upstream.answer = async (request, response) => {
      // The other requests have arrived by then.
      if (request.url === '/0') await fairClock.sleep(30)
      response.end(JSON.stringify({ url: request.url }))
    }
    const requests = Array.from({ length: 5 }, (_, n) => get.replace(' / ', ` /${n} `))
    expect(paths(await exchange(gateway.port, requests.join('') + last))).deep.equal([
      '/0',
      '/1',
      '/2',
      '/3',
      '/4',
      '/last',
    ])
    expect(count('fast')).equal(1)
  })

  it('limits the time of an incomplete head behind a request', async () => {
    await start({ limits: { headMs: 150 } })
    expect(await exchange(gateway.port, `${get}GET / HT`)).match(/^HTTP\/1\.1 200 .*HTTP\/1\.1 408 /s)
    expect(count('fast')).equal(1)
  })

  it('keeps bytes behind a WebSocket handshake while other connections use the shared buffer', async () => {
    await start()
    const asked = Promise.withResolvers<Socket>()
    const server = createServer((socket) => socket.once('data', () => asked.resolve(socket))).listen(
      0,
      '127.0.0.1',
    )
    await nextEvent(server, 'listening')
    const url = `http://127.0.0.1:${(server.address() as { port: number }).port}`
    model.forward(gateway, { host: 'socket', url })
    const client = await connect(gateway.port)
    const handshake =
      'Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA=='
    client.write(
      `GET / HTTP/1.1\r\nHost: socket\r\n${handshake}\r\nSec-WebSocket-Version: 13\r\n\r\nearly bytes`,
    )
    const socket = await asked.promise
    await ask(gateway.port, '/', { method: 'POST', body: 'x'.repeat(10_000) })
    socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n')
    expect(String((await nextEvent(socket, 'data'))[0])).equal('early bytes')
    client.destroy()
    server.close()
  })

  it('gives plugins chunks that later responses do not overwrite', async () => {
    const chunks: Uint8Array[] = []
    const observer = { onHead() {}, onData: (chunk: Uint8Array) => void chunks.push(chunk), onEnd() {} }
    const keeping = definePlugin({
      name: 'keeping',
      phases: { access: (request) => void request.observeResponse(observer) },
    })
    await start({ plugins: [keeping] })
    subject.addPlugin('keeping')
    upstream.answer = (request, response) => response.end(request.url)
    for (const path of ['/one', '/two']) await ask(gateway.port, path)
    expect(Buffer.concat(chunks).toString()).equal('/one/two')
  })

  it('keeps the beginning of a body that a plugin changes while the rest is read', async () => {
    const hasHead = Promise.withResolvers<void>()
    const changing = definePlugin({
      name: 'changing',
      phases: {
        headers(response) {
          response.changeBody((body) => body)
          hasHead.resolve()
        },
      },
    })
    await start({ plugins: [changing] })
    subject.addPlugin('changing')
    // The rest is longer than the head, so it takes the place of the beginning in the shared buffer.
    const rest = 'x'.repeat(1000)
    upstream.answer = async (_request, response) => {
      response.write('beginning')
      await hasHead.promise
      response.end(rest)
    }
    expect((await ask(gateway.port, '/')).body).equal(`beginning${rest}`)
  })

  describe('a TLS socket that still holds the end of a complete response', () => {
    const limits = { idleMs: 1000, download: { graceMs: 20_000, bytesPerSecond: 500 } }
    let clock: ManualClock
    let held: Socket
    let received: Promise<string>

    beforeEach(async () => {
      const logged = Promise.withResolvers<void>()
      const stalling = definePlugin({
        name: 'stalling',
        phases: {
          access({ incoming }) {
            // A corked socket keeps its writes, as one does whose client reads slowly.
            held = incoming.connection as Socket
            held.cork()
          },
          log: () => logged.resolve(),
        },
      })
      clock = new ManualClock()
      await start({ plugins: [stalling], clock, limits })
      subject.addPlugin('stalling')
      upstream.answer = (_request, response) => response.end('whole')
      const socket = await connectTls(gateway.tlsPort)
      received = buffer(socket).then(String)
      socket.write(get)
      await logged.promise
    })

    it('sends that data before a drain closes the connection', async () => {
      await gateway.tlsInbound.drain()
      expect(await received).match(/\r\n\r\nwhole$/)
    })

    it('is not closed as idle', async () => {
      clock.advance(10_000)
      held.end()
      expect(await received).match(/\r\n\r\nwhole$/)
    })

    it('is closed as a slow download after the grace period', async () => {
      clock.advance(21_000)
      expect(await received).equal('')
      expect(gateway.lines.map(({ fields }) => fields.reason)).deep.equal(['slow-download'])
    })
  })

  it('forwards a short body that comes after its head', async () => {
    await start()
    upstream.answer = async (request, response) => void response.end(await buffer(request))
    const socket = await connect(gateway.port)
    socket.write('POST / HTTP/1.1\r\nHost: test\r\nContent-Length: 10\r\n\r\n')
    await until(() => count('fast') === 1)
    socket.write('0123456789')
    expect(await heard(socket)).match(/\r\n0123456789$/)
    expect(count('fast')).equal(1)
    socket.destroy()
  })

  it('forwards a large body as it arrives, to a slow reader, too', async () => {
    await start()
    const body = Buffer.alloc(3_000_000)
    for (let i = 0; i < body.length; i += 4) body.writeUInt32LE(Math.imul(i, 2654435761) >>> 0, i)
    upstream.answer = async (request, response) => {
      const hash = createHash('sha256')
      for await (const chunk of request) {
        hash.update(chunk as Buffer)
        await new Promise((resolve) => setImmediate(resolve))
      }
      response.end(hash.digest('hex'))
    }
    const { body: digest } = await ask(gateway.port, '/', { method: 'POST', body })
    expect(digest).equal(createHash('sha256').update(body).digest('hex'))
    expect(count('fast')).equal(1)
  })

  it('closes a connection after the idle time since its last response, not earlier @slow', async () => {
    await start({ limits: { idleMs: 100 } })
    const socket = await connect(gateway.port)
    socket.write(get)
    await heard(socket)
    const since = fairClock.monotonic()
    await nextEvent(socket.resume(), 'close')
    // Clients get one second more than the announced idle time.
    expect(fairClock.monotonic() - since).greaterThan(1000)
  })

  it('reads connections into a shared buffer where Node allows it', async () => {
    await start()
    const server = createServer((socket) => accepted.resolve(socket)).listen(0, '127.0.0.1')
    const accepted = Promise.withResolvers<Socket>()
    await nextEvent(server, 'listening')
    const client = await connect((server.address() as { port: number }).port)
    const own = SharedBufferSocket.over(await accepted.promise, Buffer.alloc(100)) as SharedBufferSocket
    expect(own).instanceOf(SharedBufferSocket)
    const taken: string[] = []
    own.onRead = (bytes) => taken.push(bytes.toString())
    client.write('x'.repeat(150))
    await until(() => taken.join('').length >= 150, { pause: () => new Promise(setImmediate) })
    expect(taken.map(({ length }) => length)).deep.equal([100, 50])
    own.onRead = undefined
    client.write('as a stream')
    expect(String((await nextEvent(own, 'data'))[0])).equal('as a stream')
    // The server still tracks the socket, and closes when the connection does.
    const closed = nextEvent(server, 'close')
    server.close()
    client.end()
    own.end()
    await closed
  })
})
