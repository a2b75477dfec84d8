// A gateway ends the open requests of a consumer or a route, with real sockets on both sides.
import { createServer, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { status } from '@grpc/grpc-js'
import { expect } from 'chai'
import { WebSocket, WebSocketServer } from 'ws'
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import { certificate } from '../../support/network/certificate.ts'
import { TestGateway, type TestGatewayOptions } from '../../support/proxy/gateway.ts'
import { GrpcClient, GrpcServer } from '../../support/proxy/grpc-server.ts'
import { connectHttp2 } from '../../support/proxy/http2-client.ts'
import { api, type Model, route, type Subject } from '../../support/proxy/models.ts'
import { ask, connect, connectTls } from '../../support/proxy/raw-http.ts'
import { eventually, nextEvent } from '../../support/wait.ts'

const nothing = { requests: 0, websockets: 0, connections: 0 }
const oneRequest = { ...nothing, requests: 1 }
const endedText = 'The request was ended by an administrator'

const closeOf = (socket: Pick<Socket, 'once'>) => new Promise((resolve) => socket.once('close', resolve))

describe('ending open requests', () => {
  let gateway: TestGateway
  let service: Server
  /** The responses that the service holds open. */
  let open: ServerResponse[]
  let subject: Subject
  let alice: Row
  /** Each entry lets one request leave the plugin `gate`. */
  let gated: (() => void)[]

  const gate = (name: string, priority: number) =>
    definePlugin({
      name,
      priority,
      config: {},
      phases: { access: () => new Promise<undefined>((resolve) => gated.push(() => resolve(undefined))) },
    })

  /** Responds with more data than the socket buffers hold. */
  const bulk = definePlugin({
    name: 'bulk',
    priority: 1,
    config: {},
    phases: { access: () => ({ status: 200, body: 'x'.repeat(16 * 2 ** 20) }) },
  })

  async function start(model: Model = route, options: TestGatewayOptions = {}): Promise<void> {
    open = []
    gated = []
    service = createServer((request, response) => {
      open.push(response)
      if (request.url === '/events') response.write('data: 1\n\n')
      if (request.url === '/large') response.write(Buffer.alloc(16 * 2 ** 20))
    })
    await nextEvent(service.listen(0, '127.0.0.1'), 'listening')
    const plugins = [gate('early-gate', 100_000), gate('late-gate', 1), bulk]
    gateway = await new TestGateway({ plugins, ...options }).start()
    const url = `http://127.0.0.1:${(service.address() as AddressInfo).port}`
    subject = model.forward(gateway, { host: 'test', url })
    subject.addPlugin('recorder')
    subject.addPlugin('key-auth', await model.complete('key-auth', {}))
    alice = model.addKeyHolder(gateway, 'alice', 'a').consumer
    model.addKeyHolder(gateway, 'bob', 'b')
  }

  afterEach(async () => {
    service.closeAllConnections()
    service.close()
    await gateway.stop()
  })

  const endAlice = () => gateway.gateway.endRequests({ kind: 'consumer', ids: [alice.id as string] })
  const endRoute = (id: string) => gateway.gateway.endRequests({ kind: 'route', ids: [id] })
  const askAs = (key: string) => ask(gateway.port, '/', { headers: ['Host', 'test', 'apikey', key] })
  const loggedStatus = async () => ((await gateway.record(1)).response as JsonObject).status

  /** Resolves when the response has begun. The client reads no further. */
  async function begin(socket: Socket, path: string, key: string, version = '1.1'): Promise<Socket> {
    socket.on('error', () => {}).write(`GET ${path} HTTP/${version}\r\nHost: test\r\napikey: ${key}\r\n\r\n`)
    await nextEvent(socket, 'readable')
    return socket
  }

  for (const model of [route, api])
    it(`ends the streams of one consumer of ${model.subject}s on both sides, and logs them`, async () => {
      await start(model)
      const [ofAlice, ofBob] = [await connect(gateway.port), await connect(gateway.port)]
      await begin(ofAlice, '/events', 'a')
      await begin(ofBob, '/events', 'b')
      const closed = [closeOf(ofAlice.resume()), closeOf(open[0] as never)]
      expect(await endAlice()).to.deep.equal(oneRequest)
      expect(gateway.records).to.have.length(1)
      expect(await loggedStatus()).to.equal(200)
      await Promise.all(closed)
      expect(await endAlice()).to.deep.equal(nothing)
      ofBob.read()
      open[1]?.write('more')
      expect(String(await nextEvent(ofBob, 'data'))).to.include('more')
      ofBob.destroy()
    })

  it('closes the streams of a route that was deleted, and of no other route', async () => {
    await start()
    for (const key of ['a', 'b']) await begin(await connect(gateway.port), '/events', key)
    subject.remove()
    expect(await endRoute(alice.id as string)).to.deep.equal(nothing)
    expect(await endRoute(subject.id)).to.include({ requests: 2 })
  })

  it('resets the connection of an HTTP/1.0 client, for which a close would complete the response', async () => {
    await start()
    const client = await begin(await connect(gateway.port), '/events', 'a', '1.0')
    const failed = nextEvent(client.resume(), 'error')
    await endAlice()
    expect((await failed)[0].code).to.equal('ECONNRESET')
  })

  for (const lane of ['fast', 'ordinary'] as const) {
    it(`does not wait for clients that read nothing, in the ${lane} parser path @slow`, async () => {
      await start(route, { lane })
      const clients = [await connect(gateway.port), await connectTls(gateway.tlsPort)]
      for (const client of clients) await begin(client, '/large', 'a')
      expect(await endAlice()).to.include({ requests: 2 })
      await Promise.all(clients.map((client) => closeOf(client.resume())))
    })

    it(`resets a connection whose graceful close waits behind unsent data, in the ${lane} parser path @slow`, async () => {
      await start(route, { lane })
      subject.addPlugin('bulk')
      for (const client of [await connect(gateway.port), await connectTls(gateway.tlsPort)]) {
        // The body never comes, so the gateway ends only its own side after the response.
        client.write(
          'POST / HTTP/1.1\r\nHost: test\r\napikey: a\r\nConnection: close\r\nContent-Length: 9\r\n\r\n',
        )
        await nextEvent(client, 'readable')
        const closed = closeOf(client.on('error', () => {}))
        expect(await endAlice()).to.deep.equal(oneRequest)
        client.resume()
        await closed
        expect(client.errored).to.include({ code: 'ECONNRESET' })
      }
    })

    it(`starts no pipelined request behind an ended one, in the ${lane} parser path`, async () => {
      await start(route, { lane })
      const client = await connect(gateway.port)
      client.on('error', () => {}).write('GET / HTTP/1.1\r\nHost: test\r\napikey: a\r\n\r\n'.repeat(3))
      await eventually(() => expect(open.length).to.equal(1))
      const closed = closeOf(client.resume())
      expect(await endAlice()).to.deep.equal(oneRequest)
      await closed
      expect(await endAlice()).to.deep.equal(nothing)
      expect(open).to.have.length(1)
    })

    it(`responds with 503 to a request whose response has not begun, in the ${lane} parser path`, async () => {
      await start(route, { lane })
      const answer = askAs('a')
      await eventually(() => expect(open.length).to.equal(1))
      const closed = closeOf(open[0] as never)
      expect(await endAlice()).to.deep.equal(oneRequest)
      expect((await answer).status).to.equal(503)
      expect(String((await answer).body)).to.include(endedText)
      expect(await loggedStatus()).to.equal(503)
      await closed
    })
  }

  it('keeps a partial response out of proxy-cache', async () => {
    await start()
    const config = { strategy: 'memory', content_type: ['text/plain'] }
    subject.addPlugin('proxy-cache', await route.complete('proxy-cache', config))
    const respond = async (index: number) => {
      await eventually(() => expect(open.length).to.be.above(index))
      return (open[index] as ServerResponse).setHeader('Content-Type', 'text/plain')
    }
    const begun = begin(await connect(gateway.port), '/', 'a')
    ;(await respond(0)).write('part')
    await begun
    await endAlice()
    const answer = askAs('a')
    ;(await respond(1)).end('whole')
    expect(String((await answer).body)).to.equal('whole')
    expect(String((await askAs('a')).body)).to.equal('whole')
  })

  it('responds immediately to a request of a known consumer while a plugin still holds it', async () => {
    await start()
    subject.addPlugin('late-gate')
    const answer = askAs('a')
    await eventually(() => expect(gated.length).to.equal(1))
    expect(await endAlice()).to.deep.equal(oneRequest)
    expect((await answer).status).to.equal(503)
    gated[0]?.()
    expect(await loggedStatus()).to.equal(503)
    expect(open).to.have.length(0)
  })

  for (const isLate of [false, true])
    it(`ends a request whose consumer becomes known ${isLate ? 'after' : 'during'} the call, and no other`, async () => {
      await start()
      subject.addPlugin('early-gate')
      const [ofAlice, ofBob] = [askAs('a'), askAs('b')]
      await eventually(() => expect(gated.length).to.equal(2))
      const ended = endAlice()
      if (isLate) await ended
      for (const release of gated) release()
      expect(await ended).to.deep.equal(isLate ? nothing : oneRequest)
      expect((await ofAlice).status).to.equal(503)
      await eventually(() => expect(open.length).to.equal(1))
      open[0]?.end()
      expect((await ofBob).status).to.equal(200)
    })

  it('resets one HTTP/2 stream, and leaves another stream on the connection open', async () => {
    await start()
    const session = await connectHttp2(gateway.tlsPort)
    const stream = async (apikey: string) => {
      const begun = session.request({ ':path': '/events', ':authority': 'test', apikey })
      await nextEvent(begun, 'data')
      return begun
    }
    const [ofAlice, ofBob] = [await stream('a'), await stream('b')]
    const failed = nextEvent(ofAlice, 'error')
    expect(await endAlice()).to.deep.equal(oneRequest)
    expect((await failed)[0].message).to.include('NGHTTP2_INTERNAL_ERROR')
    open[1]?.end('more')
    expect(String(await nextEvent(ofBob, 'data'))).to.equal('more')
    session.destroy()
  })

  it('does not wait for an HTTP/2 client whose window is too small for the error page', async () => {
    await start()
    const session = await connectHttp2(gateway.tlsPort)
    await new Promise((resolve) => session.settings({ initialWindowSize: 0 }, resolve))
    const stream = session.request({ ':path': '/', ':authority': 'test', apikey: 'a' })
    const failed = nextEvent(stream, 'error')
    await eventually(() => expect(open.length).to.equal(1))
    expect(await endAlice()).to.deep.equal(oneRequest)
    await failed
    session.destroy()
  })

  it('ends gRPC calls on both sides, with UNAVAILABLE', async () => {
    await start()
    const server = await new GrpcServer().start()
    const client = new GrpcClient(gateway.tlsPort)
    try {
      subject.remove()
      const { id } = route.forward(gateway, { host: 'test', url: `grpc://127.0.0.1:${server.port}` })
      const stream = client.both()
      stream.write(Buffer.from('1'))
      await nextEvent(stream, 'data')
      const failed = nextEvent(stream, 'error')
      const waiting = client.one('wait', '')
      await eventually(() => expect(server.calls.length).to.equal(2))
      expect(await endRoute(id)).to.include({ requests: 2 })
      expect((await failed)[0]).to.include({ code: status.UNAVAILABLE, details: endedText })
      expect(await waiting).to.include({ code: status.UNAVAILABLE, details: endedText })
      await eventually(() => expect(server.cancelled).to.equal(1))
      expect(await client.one('one', 'next')).to.include({ message: 'next' })
    } finally {
      client.close()
      server.stop()
    }
  })

  it('ends WebSockets on both sides', async () => {
    await start()
    const server = new WebSocketServer({ server: service })
    const options = { headers: { host: 'test', apikey: 'a' }, ca: certificate, servername: 'localhost' }
    const urls = [`ws://127.0.0.1:${gateway.port}`, `wss://127.0.0.1:${gateway.tlsPort}`]
    const clients = urls.map((url) => new WebSocket(url, options))
    await Promise.all(clients.map((client) => nextEvent(client, 'open')))
    const closes = [...clients, ...server.clients].map((socket) => nextEvent(socket, 'close'))
    expect(await endAlice()).to.deep.equal({ ...nothing, websockets: 2 })
    expect((await Promise.all(closes)).map(([code]) => code)).to.deep.equal([1006, 1006, 1006, 1006])
  })
})
