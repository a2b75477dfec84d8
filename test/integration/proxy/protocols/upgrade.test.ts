// WebSocket through the proxy, and upgrades that must not be forwarded.
import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import net, { type AddressInfo, type Socket } from 'node:net'
import tls from 'node:tls'
import { expect } from 'chai'
import { WebSocket, WebSocketServer } from 'ws'
import type { Row } from '../../../../src/base/json.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { UpstreamTlsContext } from '../../../../src/proxy/outbound/upstream-tls-context.ts'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { TestGateway, type TestGatewayOptions } from '../../../support/proxy/gateway.ts'
import type { Forwarding, Subject } from '../../../support/proxy/models.ts'
import { forEachParserPathAndModel } from '../../../support/proxy/parser-paths.ts'
import { connect, connectTls, exchange } from '../../../support/proxy/raw-http.ts'
import { eventually, nextEvent, until } from '../../../support/wait.ts'

forEachParserPathAndModel('WebSocket', (lane, model) => {
  let gateway: TestGateway
  let server: http.Server
  let sockets: WebSocketServer
  /** The handshakes that came. */
  let asked: IncomingMessage[]

  beforeEach(async () => {
    asked = []
    server = http.createServer((_request, response) => response.writeHead(426).end('this is for WebSocket'))
    sockets = echoOn(server)
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    gateway = await new TestGateway({ lane }).start()
  })

  afterEach(async () => {
    for (const socket of sockets.clients) socket.terminate()
    await gateway.stop()
    server.closeAllConnections()
    server.close()
  })

  /** Echoes every message. */
  function echoOn(server: http.Server): WebSocketServer {
    const sockets = new WebSocketServer({ server, handleProtocols: () => 'b', maxPayload: 1e8 })
    sockets.on('connection', (socket, request) => {
      asked.push(request)
      socket.on('message', (data, isBinary) => socket.send(data, { binary: isBinary }))
      socket.on('error', () => {})
    })
    return sockets
  }

  async function restart(options: TestGatewayOptions): Promise<void> {
    await gateway.stop()
    gateway = await new TestGateway({ lane, ...options }).start()
  }

  function forward(forwarding: Partial<Forwarding> = {}): Subject {
    const { port } = server.address() as AddressInfo
    const subject = model.forward(gateway, { host: 'test', url: `http://127.0.0.1:${port}`, ...forwarding })
    subject.addPlugin('recorder')
    return subject
  }

  const client = (path = '/', options: object = {}) =>
    new WebSocket(`ws://127.0.0.1:${gateway.port}${path}`, ['a', 'b'], {
      headers: { host: 'test' },
      ...options,
    })

  const tlsClient = () => {
    const url = `wss://localhost:${gateway.tlsPort}/`
    return new WebSocket(url, { headers: { host: 'test' }, ca: certificate })
  }

  async function echoed(socket: WebSocket, data: string | Buffer): Promise<string | Buffer> {
    socket.send(data)
    const [told, isBinary] = (await nextEvent(socket, 'message')) as [Buffer, boolean]
    return isBinary ? told : told.toString()
  }

  const handshake = (more = '') =>
    `GET /x HTTP/1.1\r\nHost: test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n${more}` +
    'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n\r\n'

  const count = (name: 'active' | 'writing' | 'requests' | 'routed') =>
    new ProxyCounters(gateway.counters).get(name)

  describe('forwarding', () => {
    it('carries text and binary messages of any size both ways, with subprotocol and close code', async () => {
      forward()
      const socket = client('/chat?room=1')
      const opened = nextEvent(socket, 'open')
      const [response] = (await nextEvent(socket, 'upgrade')) as [IncomingMessage]
      expect(response.headers).include({ via: model.via, 'sec-websocket-protocol': 'b' })
      const product = model.isApi ? 'troop' : 'kong'
      expect(response.headers).include.keys(`x-${product}-upstream-latency`, `x-${product}-proxy-latency`)
      await opened
      expect(await echoed(socket, 'hello')).equal('hello')
      const large = Buffer.alloc(4 * 1024 * 1024, 'troop')
      expect(large.equals((await echoed(socket, large)) as Buffer)).equal(true)
      const pong = nextEvent(socket, 'pong')
      socket.ping('still there?')
      expect(String((await pong)[0])).equal('still there?')
      expect(asked[0]).include({ url: '/chat?room=1' })
      expect(asked[0]?.headers).include({
        upgrade: 'websocket',
        connection: model.isApi ? 'Upgrade' : 'keep-alive, Upgrade',
        'x-forwarded-for': '127.0.0.1',
        'x-forwarded-proto': 'http',
        'x-forwarded-host': 'test',
      })
      socket.close(4001, 'enough')
      const [code, reason] = (await nextEvent(socket, 'close')) as [number, Buffer]
      expect([code, String(reason)]).deep.equal([4001, 'enough'])
      await eventually(() => expect(count('active')).equal(0))
    })

    it('accepts a handshake with Content-Length 0 @slow', async () => {
      forward()
      const socket = client('/', { headers: { host: 'test', 'content-length': '0' } })
      await nextEvent(socket, 'open')
      expect(await echoed(socket, 'hello')).equal('hello')
      socket.terminate()
    })

    it('counts an open WebSocket, and logs the bytes of both directions at its end', async () => {
      forward()
      const socket = client()
      await nextEvent(socket, 'open')
      expect([count('active'), count('writing'), count('requests'), count('routed')]).deep.equal([1, 1, 1, 1])
      await echoed(socket, 'x'.repeat(10_000))
      expect(gateway.records).length(0)
      socket.close()
      const { request, response, latencies } = await gateway.record()
      expect((response as Row).status).equal(101)
      expect((response as Row).headers).include({ via: model.via })
      expect(Number((response as Row).size)).within(10_000, 11_000)
      expect(Number((request as Row).size)).within(10_000, 11_000)
      expect(Number((latencies as Row).proxy)).least(0)
      await eventually(() => expect(count('active')).equal(0))
    })

    it('works over TLS on both sides', async () => {
      const secure = https.createServer({ cert: certificate, key: certificateKey })
      echoOn(secure)
      await new Promise<void>((resolve) => secure.listen(0, '127.0.0.1', resolve))
      await restart({
        outbound: { tlsContext: new UpstreamTlsContext({ authorities: certificate, verify: true }) },
      })
      forward({ url: `https://localhost:${(secure.address() as AddressInfo).port}` })
      const socket = tlsClient()
      await nextEvent(socket, 'open')
      expect(await echoed(socket, 'hello')).equal('hello')
      expect(asked[0]?.headers).include({ 'x-forwarded-proto': 'https' })
      socket.close()
      await nextEvent(socket, 'close')
      secure.close()
      await eventually(() => expect(count('active')).equal(0))
    })

    it('loses no bytes that arrive together with the handshake', async () => {
      const upstream = net.createServer((socket) => {
        socket.on('error', () => {})
        let came = ''
        socket.on('data', (chunk) => {
          if (!came.includes('\r\n\r\n') && `${came}${chunk}`.includes('\r\n\r\n')) {
            socket.write(
              'HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: WebSocket\r\n\r\nearly',
            )
          }
          came += String(chunk)
          if (came.endsWith('over')) socket.end(' and out')
        })
      })
      await new Promise<void>((resolve) => upstream.listen(0, '127.0.0.1', resolve))
      forward({ url: `http://127.0.0.1:${(upstream.address() as AddressInfo).port}` })
      const reply = await exchange(gateway.port, `${handshake()}over`)
      expect(reply)
        .match(/^HTTP\/1\.1 101 Switching Protocols\r\n/)
        .match(/\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nearly and out$/)
      upstream.close()
    })

    const clients = {
      plain: () => connect(gateway.port),
      TLS: () => connectTls(gateway.tlsPort),
    }
    for (const [kind, connectClient] of Object.entries(clients)) {
      for (const scheme of ['http', 'https'] as const) {
        it(`delivers the rest from an ${scheme} service after a ${kind} client has half-closed`, async () => {
          const tlsContext = new UpstreamTlsContext({ authorities: certificate, verify: true })
          if (scheme === 'https') await restart({ outbound: { tlsContext } })
          const sendRest = (socket: Socket) => socket.once('end', () => socket.end('the rest'))
          const upstream = await rawUpstream(sendRest, undefined, undefined, scheme)
          forward({ url: upstream.url })
          const socket = await connectClient()
          socket.write(handshake())
          let told = ''
          socket.on('data', (chunk) => {
            if (told === '') socket.end()
            told += String(chunk)
          })
          await nextEvent(socket, 'close')
          upstream.close()
          expect(told).match(/\r\n\r\nthe rest$/)
          await eventually(() => expect(count('active')).equal(0))
        })
      }
    }

    it('pauses the sender for a slow reader @slow', async () => {
      let written = 0
      const chunk = Buffer.alloc(256 * 1024)
      const total = 64 * 1024 * 1024
      const upstream = await rawUpstream((socket) => {
        const more = (): void => {
          while (written < total) {
            written += chunk.length
            if (!socket.write(chunk)) {
              socket.once('drain', more)
              return
            }
          }
          socket.end()
        }
        more()
      })
      forward({ url: upstream.url })
      const socket = await connect(gateway.port)
      socket.write(handshake())
      await nextEvent(socket, 'readable')
      for (let before = -1; before !== written; ) {
        before = written
        await fairClock.sleep(200)
      }
      expect(written).below(total / 2)
      let read = 0
      for await (const chunk of socket) read += (chunk as Buffer).length
      expect(read).above(total)
      upstream.close()
    })
  })

  describe('open WebSocket', () => {
    it("survives changes of its API's configuration", async () => {
      const subject = forward()
      const socket = client()
      await nextEvent(socket, 'open')
      subject.addPlugin('key-auth', { key_names: ['apikey'], hide_credentials: false })
      expect(await echoed(socket, 'one')).equal('one')
      subject.remove()
      expect(await echoed(socket, 'two')).equal('two')
      socket.terminate()
    })

    it('stays open while data moves, and closes after the read timeout without any', async () => {
      await restart({ outbound: { timeouts: { readMs: 200 } } })
      forward()
      const socket = client()
      await nextEvent(socket, 'open')
      for (let i = 0; i < 8; i++) {
        await fairClock.sleep(60)
        socket.send('still here')
      }
      const since = fairClock.monotonic()
      const [code] = (await nextEvent(socket, 'close')) as [number]
      expect(code).equal(1006)
      expect(fairClock.monotonic() - since).within(100, 5000)
      await until(() => sockets.clients.size === 0 && count('active') === 0)
    })

    it('survives silence that exceeds the idle timeouts of both sides', async () => {
      await restart({ outbound: { idleMs: 80 }, inboundTimeoutMs: 80 })
      forward()
      const socket = client()
      await nextEvent(socket, 'open')
      await fairClock.sleep(400)
      expect(await echoed(socket, 'still there')).equal('still there')
      socket.terminate()
    })

    it('closes when either side disconnects', async () => {
      forward()
      const [one, two] = [client(), client()]
      await Promise.all([nextEvent(one, 'open'), nextEvent(two, 'open')])
      await eventually(() => expect(sockets.clients.size).equal(2))
      one.terminate()
      await eventually(() => expect(sockets.clients.size).equal(1))
      for (const left of sockets.clients) left.terminate()
      await nextEvent(two, 'close')
      await eventually(() => expect(count('active')).equal(0))
    })

    it('delays a drain, and is closed after the grace period of a stop', async () => {
      await restart({ graceMs: 50 })
      forward()
      const socket = client()
      await nextEvent(socket, 'open')
      let drained = false
      const drain = gateway.inbound.drain().then(() => {
        drained = true
      })
      expect(await echoed(socket, 'hello')).equal('hello')
      expect(drained).equal(false)
      const closed = nextEvent(socket, 'close')
      await gateway.inbound.stop()
      await Promise.all([closed, drain])
      expect((await gateway.record()).response).include({ status: 101 })
    })
  })

  describe('declined handshake', () => {
    it('runs plugins before it forwards a handshake, which they can decline', async () => {
      forward().addPlugin('key-auth', { key_names: ['apikey'], hide_credentials: false })
      const [, response] = (await nextEvent(client(), 'unexpected-response')) as [unknown, IncomingMessage]
      expect(response.statusCode).equal(401)
      expect(response.headers).include({ connection: 'close', server: 'troop/1.2.3' })
      let body = ''
      for await (const chunk of response) body += String(chunk)
      expect(JSON.parse(body)).property('message')
      expect(asked).deep.equal([])
      expect((await gateway.record()).response).include({ status: 401 })
    })

    it('declines a handshake if no API matches or the upstream is unreachable', async () => {
      const statusOf = async (socket: WebSocket) => {
        const [, response] = (await nextEvent(socket, 'unexpected-response')) as [unknown, IncomingMessage]
        response.resume()
        return response.statusCode
      }
      expect(await statusOf(client())).equal(404)
      forward({ url: 'http://127.0.0.1:1' })
      expect(await statusOf(client())).equal(502)
    })

    it('forwards the response of an upstream that declines a handshake, and closes the connection @slow', async () => {
      const upstream = await new Upstream().start()
      forward({ url: upstream.url })
      const total = 8 * 1024 * 1024
      upstream.answer = ({ url }, response) => {
        if (url === '/counted') response.writeHead(403, { 'Content-Length': 4 }).end('nope')
        else if (url === '/empty') response.writeHead(204).end()
        else if (url === '/broken') response.write('some', () => response.destroy())
        else {
          response.writeHead(200, { Trailer: 'X-Sum' }).write(Buffer.alloc(total))
          response.addTrailers({ 'X-Sum': '42' })
          response.end()
        }
      }
      const read = async (path: string) => {
        const socket = client(path)
        socket.on('error', () => {})
        const [, response] = (await nextEvent(socket, 'unexpected-response')) as [unknown, IncomingMessage]
        let bytes = 0
        for await (const chunk of response) bytes += (chunk as Buffer).length
        return [response.statusCode, bytes, response.trailers['x-sum']]
      }
      expect(await read('/counted')).deep.equal([403, 4, undefined])
      expect(await read('/empty')).deep.equal([204, 0, undefined])
      expect(await read('/large')).deep.equal([200, total, '42'])
      expect(await read('/broken').catch((error) => error.code)).equal('ECONNRESET')
      await eventually(() => expect(count('active')).equal(0))
      await upstream.stop()
    })

    it('responds with 500 if a plugin throws in its headers phase, and closes the upstream connection', async () => {
      const broken = definePlugin({
        name: 'broken',
        phases: {
          headers({ status }) {
            if (status === 101) throw new Error('boom')
          },
        },
      })
      await restart({ plugins: [broken] })
      forward().addPlugin('broken')
      const [, response] = (await nextEvent(client(), 'unexpected-response')) as [unknown, IncomingMessage]
      expect(response.resume().statusCode).equal(500)
      await until(() => sockets.clients.size === 0 && count('active') === 0)
    })

    it('logs 499 if the client disconnects before the upstream accepts the handshake', async () => {
      const agree = Promise.withResolvers<void>()
      const arrived = Promise.withResolvers<void>()
      const ended = Promise.withResolvers<void>()
      const upstream = await rawUpstream(
        () => {},
        (socket) => {
          socket.once('end', () => ended.resolve())
          arrived.resolve()
          return agree.promise
        },
      )
      forward({ url: upstream.url })
      const socket = await connect(gateway.port)
      socket.write(handshake())
      await arrived.promise
      socket.resetAndDestroy()
      expect((await gateway.record()).response).include({ status: 499 })
      await ended.promise
      agree.resolve()
      upstream.close()
    })
  })

  describe('anything but a valid handshake', () => {
    let upstream: Upstream

    beforeEach(async () => {
      upstream = await new Upstream().start()
      forward({ url: upstream.url })
    })
    afterEach(() => upstream.stop())

    const last = 'Connection: Upgrade, close\r\n'
    const requests: Record<string, string> = {
      'another protocol': `GET / HTTP/1.1\r\nHost: test\r\n${last}Upgrade: h2c\r\nHTTP2-Settings: x\r\n\r\n`,
      'several protocols': `GET / HTTP/1.1\r\nHost: test\r\n${last}Upgrade: h2c, websocket\r\n\r\n`,
      'another method': `POST / HTTP/1.1\r\nHost: test\r\n${last}Upgrade: websocket\r\nContent-Length: 3\r\n\r\nabc`,
      'a body': `GET / HTTP/1.1\r\nHost: test\r\n${last}Upgrade: websocket\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n`,
      'HTTP/1.0': `GET / HTTP/1.0\r\nHost: test\r\n${last}Upgrade: websocket\r\n\r\n`,
      'an expectation': `GET / HTTP/1.1\r\nHost: test\r\n${last}Upgrade: websocket\r\nExpect: 100-continue\r\n\r\n`,
    }
    for (const [what, bytes] of Object.entries(requests)) {
      it(`responds without an upgrade to a handshake with ${what}`, async () => {
        const reply = await exchange(gateway.port, bytes)
        expect(reply)
          .match(/HTTP\/1\.1 200 OK\r\n/)
          .not.match(/"upgrade"/)
        if (bytes.includes('abc')) expect(reply).include('"body":"abc"')
      })
    }

    it('responds without an upgrade to a handshake behind another request', async () => {
      upstream.answer = ({ url }, response) => void response.end(`answer to ${url} `)
      const get = 'GET /first HTTP/1.1\r\nHost: test\r\n\r\n'
      const reply = await exchange(
        gateway.port,
        get + handshake().replace('Upgrade\r\n', 'Upgrade, close\r\n'),
      )
      expect(reply.match(/answer to \S+/g)).deep.equal(['answer to /first', 'answer to /x'])
    })

    it('responds with 400 to a handshake without its required headers', async () => {
      expect(await exchange(gateway.port, handshake().replace('Host: test\r\n', ''))).match(
        /^HTTP\/1\.1 400 /,
      )
      expect(upstream.requests).equal(0)
    })

    it('responds with 502 if the upstream switches to another protocol', async () => {
      for (const protocol of ['h2c', 'websocket, x']) {
        const other = await rawUpstream(() => {}, undefined, protocol)
        const subject = model.forward(gateway, { path: '/', url: other.url })
        const reply = await exchange(gateway.port, handshake().replace('Host: test', 'Host: other'))
        expect(reply).match(/^HTTP\/1\.1 502 /)
        subject.remove()
        other.close()
      }
    })
  })

  it('responds to a declined handshake over TLS before the connection closes', async () => {
    forward().addPlugin('key-auth', { key_names: ['apikey'], hide_credentials: false })
    const socket = await connectTls(gateway.tlsPort)
    socket.write(handshake())
    let told = ''
    for await (const chunk of socket) told += String(chunk)
    expect(told).match(/^HTTP\/1\.1 401 /)
  })
})

/** An upstream that agrees to `protocol` after `agreed`, and then hands each connection to `go`. */
async function rawUpstream(
  go: (socket: Socket) => void,
  agreed: (socket: Socket) => Promise<void> = () => Promise.resolve(),
  protocol = 'websocket',
  scheme: 'http' | 'https' = 'http',
) {
  const accept = (socket: Socket) => {
    socket.on('error', () => {})
    socket.once('data', async () => {
      await agreed(socket)
      socket.write(`HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${protocol}\r\n\r\n`)
      socket.resume()
      go(socket)
    })
  }
  const options = { allowHalfOpen: true, cert: certificate, key: certificateKey }
  const server = scheme === 'https' ? tls.createServer(options, accept) : net.createServer(options, accept)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {
    url: `${scheme}://${scheme === 'https' ? 'localhost' : '127.0.0.1'}:${(server.address() as AddressInfo).port}`,
    close: () => void server.close(),
  }
}
