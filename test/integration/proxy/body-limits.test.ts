// request-size-limiting on real sockets: what the client sees, and what the upstream must never mistake for a
// complete body.

import http, { type IncomingMessage, type ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import { ProxyCounters } from '../../../src/proxy/stats/proxy-counters.ts'
import { type Seen, Upstream } from '../../../src/testing/upstream.ts'
import { TestGateway, type TestGatewayOptions } from '../../support/proxy/gateway.ts'
import { route, type Subject } from '../../support/proxy/models.ts'
import { ask, connect, exchange, type RawResponse } from '../../support/proxy/raw-http.ts'
import { nextEvent } from '../../support/wait.ts'

const mebibyte = 1024 * 1024
const message = 'Request size limit exceeded'
const inMebibytes = (size: number) => ({ allowed_payload_size: size, size_unit: 'megabytes' })

describe('a limit on the request body', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let subject: Subject
  let plugin: Row

  beforeEach(() => start())
  afterEach(() => stop())

  async function start(options: TestGatewayOptions = {}): Promise<void> {
    upstream = await new Upstream().start()
    gateway = await new TestGateway(options).start()
    subject = route.forward(gateway, { host: 'test', url: upstream.url, streamsBodies: true })
    plugin = subject.addPlugin('request-size-limiting', inMebibytes(1))
    subject.addPlugin('recorder')
  }

  async function stop(): Promise<void> {
    await gateway.stop()
    await upstream.stop()
  }

  const configure = (config: JsonObject) => gateway.catalog.put('gateway_plugins', { ...plugin, config })
  const post = (body: string | Buffer, ...headers: string[]) =>
    ask(gateway.port, '/', { method: 'POST', headers: ['Host', 'test', ...headers], body })
  const seen = ({ body }: RawResponse) => JSON.parse(body) as Seen
  const counts = () => {
    const counters = new ProxyCounters(gateway.counters)
    return { requests: counters.get('requests'), accepted: counters.get('accepted') }
  }
  const told = ({ status, body }: RawResponse) => [status, JSON.parse(body).message]

  /**
   * Sends a chunked request on its own connection. `reply` is everything that is received before the
   * connection closes.
   */
  async function upload(...headers: string[]) {
    const socket = await connect(gateway.port)
    socket.on('error', () => {})
    const head = ['POST / HTTP/1.1', 'Host: test', 'Transfer-Encoding: chunked', ...headers]
    socket.write(`${head.join('\r\n')}\r\n\r\n`)
    return {
      socket,
      reply: allOf(socket),
      chunk: (bytes: number) => socket.write(`${bytes.toString(16)}\r\n${'x'.repeat(bytes)}\r\n`),
      end: () => socket.write('0\r\n\r\n'),
    }
  }

  /**
   * Returns the bytes that the upstream receives of a request, and how the request ended. The upstream
   * responds with `answer`.
   */
  function watchUpstream(answer: (request: IncomingMessage, response: ServerResponse) => void = () => {}) {
    const watched = { bytes: 0, ended: false, broken: Promise.withResolvers<void>() }
    upstream.answer = (request, response) => {
      request.on('data', (chunk: Buffer) => {
        watched.bytes += chunk.length
      })
      request.on('end', () => {
        watched.ended = true
      })
      request.on('error', () => watched.broken.resolve())
      answer(request, response)
    }
    return watched
  }

  describe('within the limit', () => {
    it('accepts a small body, with and without Expect and Content-Length, and a request without a body', async () => {
      expect(seen(await post('foo=test')).body).equal('foo=test')
      const expecting = await exchange(
        gateway.port,
        'POST / HTTP/1.1\r\nHost: test\r\nExpect: 100-continue\r\nConnection: close\r\nContent-Length: 2\r\n\r\nok',
      )
      expect(expecting).match(/^HTTP\/1\.1 100 Continue\r\n\r\nHTTP\/1\.1 200 OK\r\n/)
      for (const headers of [[], ['Expect: 100-continue']]) {
        const { chunk, end, reply } = await upload('Connection: close', ...headers)
        chunk(4)
        end()
        expect(await reply)
          .match(/HTTP\/1\.1 200 OK\r\n/)
          .include('"body":"xxxx"')
      }
      expect((await ask(gateway.port, '/')).status).equal(200)
    })

    it('accepts a body of exactly the limit, whatever its unit', async () => {
      expect((await post(Buffer.alloc(mebibyte, 'x'))).status).equal(200)
      expect((await post(Buffer.alloc(mebibyte + 1))).status).equal(413)
      configure({ allowed_payload_size: 512, size_unit: 'kilobytes' })
      expect((await post(Buffer.alloc(mebibyte / 2, 'x'))).status).equal(200)
      expect((await post(Buffer.alloc(mebibyte / 2 + 1))).status).equal(413)
      configure(inMebibytes(0))
      expect((await post('')).status).equal(200)
      expect((await post('1')).status).equal(413)
    })

    it('accepts chunks up to exactly the limit, followed by trailers', async () => {
      const { socket, chunk, reply } = await upload('Connection: close', 'Trailer: X-Sum')
      chunk(mebibyte)
      socket.write('0\r\nX-Sum: 1\r\n\r\n')
      expect(await reply)
        .match(/^HTTP\/1\.1 200 /)
        .include('"x-sum":"1"')
    })

    it('forwards each chunk without delay', async () => {
      const chunks: string[] = []
      const arrived = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      upstream.answer = (request, response) => {
        request.on('data', (chunk: Buffer) => arrived[chunks.push(String(chunk)) - 1]?.resolve())
        request.on('end', () => response.end('whole'))
      }
      const { chunk, end, reply } = await upload('Connection: close')
      for (const { promise } of arrived) {
        chunk(5)
        await promise
      }
      end()
      expect(await reply).include('whole')
      expect(chunks).deep.equal(['xxxxx', 'xxxxx'])
    })
  })

  describe('with a Content-Length above the limit', () => {
    const big = 'POST / HTTP/1.1\r\nHost: test\r\nContent-Length: 12000000\r\n'

    it('responds with 413, and without 100 Continue if the client expects that', async () => {
      configure(inMebibytes(10))
      const plain = await exchange(gateway.port, `${big}\r\n`)
      const expecting = await exchange(gateway.port, `${big}Expect: 100-continue\r\n\r\n`)
      for (const reply of [plain, expecting]) {
        expect(reply)
          .match(/^HTTP\/1\.1 413 /)
          .match(/\r\nConnection: close\r\n/)
          .match(/\r\nContent-Type: application\/json; charset=utf-8\r\n/)
          .include(message)
      }
      expect(upstream.connections, 'that the upstream saw').equal(0)
    })

    it('delivers a 413 to a client that sends its whole body before it reads', async () => {
      const socket = await connect(gateway.port)
      const failed = Promise.withResolvers<never>()
      socket.on('error', failed.reject)
      // The unread bytes are several times the size of the socket buffers.
      const body = Buffer.alloc(12_000_000)
      socket.pause()
      socket.write(`${big}\r\n`)
      const written = new Promise<void>((resolve) => socket.write(body, () => resolve()))
      await Promise.race([written, failed.promise])
      expect(await Promise.race([allOf(socket), failed.promise])).match(/^HTTP\/1\.1 413 .*\}$/s)
    })

    it('disconnects a client that continues its upload long after a 413', async () => {
      await stop()
      await start({ inboundTimeoutMs: 200 })
      const socket = await connect(gateway.port)
      socket.on('error', () => {})
      socket.write(`${big}\r\n`)
      const reply = allOf(socket)
      const closed = nextEvent(socket, 'close')
      const trickle = setInterval(() => socket.write('x'), 20)
      await closed
      clearInterval(trickle)
      expect(await reply).match(/^HTTP\/1\.1 413 /)
    })

    it('logs a 413 at the time of the response', async () => {
      const socket = await connect(gateway.port)
      socket.write(`${big}\r\n`)
      const record = await gateway.record()
      expect(record.response).include({ status: 413 })
      socket.destroy()
    })
  })

  describe('with a chunked body above the limit', () => {
    // An upstream that is known to read chunks gets them as they come.
    beforeEach(() => post(''))

    it('responds with 413, and aborts the upstream request before it exceeds the limit', async () => {
      const watched = watchUpstream()
      const { chunk, end, reply } = await upload()
      for (let i = 0; i < 40; i++) chunk(64 * 1024)
      end()
      expect(await reply)
        .match(/^HTTP\/1\.1 413 Payload Too Large\r\n/)
        .match(/\r\nConnection: close\r\n/)
        .include(message)
      await watched.broken.promise
      expect(watched).include({ ended: false })
      expect(watched.bytes).greaterThan(0).most(mebibyte)
      expect((await gateway.record(2)).response).include({ status: 413 })
    })

    it('rejects the first byte above the limit, however the body is divided', async () => {
      for (const pieces of [[mebibyte, 1], [1, mebibyte], [mebibyte + 1], [mebibyte - 1, 1, 1]]) {
        const watched = watchUpstream()
        const { chunk, end, reply } = await upload()
        for (const bytes of pieces) chunk(bytes)
        end()
        expect(await reply, String(pieces)).match(/^HTTP\/1\.1 413 /)
        await watched.broken.promise
        expect(watched.ended).equal(false)
        expect(watched.bytes).most(mebibyte)
      }
    })

    it('sends 100 Continue before the size is known, and 413 afterwards', async () => {
      watchUpstream()
      const { socket, chunk, reply } = await upload('Expect: 100-continue')
      await nextEvent(socket, 'data')
      for (let i = 0; i < 40; i++) chunk(64 * 1024)
      expect(await reply).match(/^HTTP\/1\.1 100 Continue\r\n\r\nHTTP\/1\.1 413 .*\}$/s)
    })

    it('aborts a response that has started when the body exceeds the limit', async () => {
      const watched = watchUpstream((_request, response) => {
        response.writeHead(200)
        response.write('some')
      })
      const { socket, chunk, reply } = await upload()
      chunk(10)
      await nextEvent(socket, 'data')
      for (let i = 0; i < 40; i++) chunk(64 * 1024)
      expect(await reply)
        .match(/^HTTP\/1\.1 200 /)
        .not.match(/0\r\n\r\n$/)
      await watched.broken.promise
      expect(watched.ended).equal(false)
    })

    it('keeps a response that was complete before the body exceeds the limit', async () => {
      upstream.answer = (request, response) => {
        request.once('data', () => response.end('enough'))
      }
      const { socket, chunk, end, reply } = await upload('Connection: close')
      chunk(10)
      await nextEvent(socket, 'data')
      for (let i = 0; i < 40; i++) chunk(64 * 1024)
      end()
      expect(await reply).match(/^HTTP\/1\.1 200 .*enough/s)
    })

    it('does not reuse the upstream connection of an aborted body @slow', async () => {
      watchUpstream()
      const { chunk, reply } = await upload()
      for (let i = 0; i < 40; i++) chunk(64 * 1024)
      await reply
      upstream.answer = undefined
      expect(seen(await post('small')).body).equal('small')
      expect(upstream.connections).equal(2)
    })
  })

  it("applies a consumer's own limit", async () => {
    subject.addPlugin('key-auth', await route.complete('key-auth', {}))
    const { consumer } = route.addKeyHolder(gateway, 'bob', 'bobs')
    route.addKeyHolder(gateway, 'eve', 'eves')
    gateway.add('plugins', { ...plugin, id: 'own', consumer: consumer.id as string, config: inMebibytes(2) })
    const body = Buffer.alloc(1.5 * mebibyte, 'x')
    expect((await post(body, 'apikey', 'bobs')).status).equal(200)
    expect(told(await post(body, 'apikey', 'eves'))).deep.equal([413, message])
  })

  it('keeps a lower limit of another plugin', async () => {
    await stop()
    const answer = { status: 400, body: { message: 'ten at most' } }
    const strict = definePlugin({
      name: 'strict',
      priority: 951,
      phases: {
        access(request) {
          request.bodyLimit = { bytesMax: 10, answer }
          return undefined
        },
      },
    })
    await start({ plugins: [strict] })
    subject.addPlugin('strict')
    watchUpstream()
    const { chunk, reply } = await upload('Connection: close')
    chunk(11)
    expect(await reply).match(/^HTTP\/1\.1 400 .*ten at most/s)
  })

  it('responds to pipelined requests before the rejected one first', async () => {
    const first = 'GET /first HTTP/1.1\r\nHost: test\r\n\r\n'
    const reply = await exchange(
      gateway.port,
      `${first}POST / HTTP/1.1\r\nHost: test\r\nContent-Length: 9999999\r\n\r\n`,
    )
    expect(reply).match(/^HTTP\/1\.1 200 .*"url":"\/first".*HTTP\/1\.1 413 .*\}$/s)
  })

  it('does not parse the bytes after a rejected request as another request', async () => {
    configure(inMebibytes(0))
    // Leaves an idle connection to the upstream, so that the next request could go there at once.
    await ask(gateway.port, '/')
    const { requests } = counts()
    const next = 'GET /next HTTP/1.1\r\nHost: test\r\n\r\n'
    const reply = await exchange(
      gateway.port,
      `POST / HTTP/1.1\r\nHost: test\r\nContent-Length: 5\r\n\r\nhello${next}${next}`,
    )
    expect(reply).match(/^HTTP\/1\.1 413 .*\}$/s)
    expect(upstream.requests).equal(1)
    expect(counts().requests - requests, 'that were handled').equal(1)
  })

  it('keeps the connection after accepted requests', async () => {
    const agent = new http.Agent({ keepAlive: true, maxSockets: 1 })
    for (let i = 0; i < 3; i++) {
      expect((await ask(gateway.port, '/', { method: 'POST', body: 'small', agent })).status).equal(200)
    }
    agent.destroy()
    expect(counts().accepted).equal(1)
  })
})

/** Returns everything that arrives before the peer closes the connection. */
async function allOf(socket: Socket): Promise<string> {
  const chunks: Buffer[] = []
  socket.on('data', (chunk) => chunks.push(chunk))
  socket.resume()
  await new Promise((resolve) => socket.once('close', resolve))
  return Buffer.concat(chunks).toString('latin1')
}
