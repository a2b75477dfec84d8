// Listeners with `proxy_protocol`. The tests act as the load balancer.
import http2 from 'node:http2'
import type { AddressInfo, Socket } from 'node:net'
import { json, text } from 'node:stream/consumers'
import tls from 'node:tls'
import { expect } from 'chai'
import { WebSocket, WebSocketServer } from 'ws'
import { ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'
import { type Seen, Upstream } from '../../../../src/testing/upstream.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { TestGateway, type TestGatewayOptions } from '../../../support/proxy/gateway.ts'
import type { Subject } from '../../../support/proxy/models.ts'
import { forEachParserPathAndModel } from '../../../support/proxy/parser-paths.ts'
import { binaryHeader, extensions, ipv4Block, textHeader } from '../../../support/proxy/proxy-headers.ts'
import { connect, exchange, trusting } from '../../../support/proxy/raw-http.ts'
import { eventually, nextEvent, until } from '../../../support/wait.ts'

const client = '203.0.113.7'
const headers = { 'version 1': textHeader(client), 'version 2': binaryHeader('2111', ipv4Block + extensions) }
const claims = 'X-Forwarded-For: 198.51.100.1\r\nX-Forwarded-Proto: https\r\n'
const request = (lines = '') => `GET / HTTP/1.1\r\nHost: test\r\n${lines}Connection: close\r\n\r\n`

forEachParserPathAndModel('the PROXY protocol', (lane, model) => {
  let upstream: Upstream
  let gateway: TestGateway
  let subject: Subject

  async function start(options: TestGatewayOptions = {}): Promise<void> {
    gateway = await new TestGateway({
      lane,
      proxyProtocol: true,
      trustedIps: ['127.0.0.1'],
      ...options,
    }).start()
    subject = model.forward(gateway, { path: '/', url: upstream.url })
  }
  beforeEach(async () => {
    upstream = await new Upstream().start()
  })
  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  /** Sends header and requests in one write, and returns the responses. */
  const send = (header: Buffer, requests = request()) =>
    exchange(gateway.port, header.toString('latin1') + requests)
  const lastHeaders = () => upstream.seen.at(-1)?.headers
  const sentences = () => gateway.lines.map(({ sentence }) => sentence)

  async function open(header: Buffer, port = gateway.port): Promise<Socket> {
    const socket = await connect(port)
    socket.write(header)
    return socket
  }

  /** Returns a TLS connection whose hello follows the header in the same write. */
  async function openTls(header: Buffer, ALPNProtocols = ['http/1.1']): Promise<Socket> {
    const socket = await connect(gateway.tlsPort)
    socket.cork()
    socket.write(header)
    // With unwritten bytes in the socket, node:tls writes through its stream.
    const secure = tls.connect({ socket, ...trusting, ALPNProtocols })
    setImmediate(() => socket.uncork())
    await nextEvent(secure, 'secureConnect')
    return secure
  }

  async function askHttp2(socket: Socket, scheme: string): Promise<Seen> {
    const session = http2.connect(`${scheme}://localhost`, { createConnection: () => socket })
    const seen = await json(session.request({ ':path': '/' }).end())
    session.close()
    return seen as Seen
  }

  for (const [version, header] of Object.entries(headers)) {
    it(`reports the client address of HTTP/1.1 by ${version}, to the upstream and in the log`, async () => {
      await start()
      subject.addPlugin('recorder')
      expect(await send(header)).to.match(/^HTTP\/1.1 200/)
      expect(lastHeaders()).to.include({ 'x-real-ip': client, 'x-forwarded-for': client })
      await eventually(() => expect(gateway.records.length).to.equal(1))
      expect(gateway.records[0]).to.include({ client_ip: client })
    })

    it(`accepts a header of ${version} in pieces`, async () => {
      await start()
      const socket = (await connect(gateway.port)).setNoDelay()
      for (const byte of header) {
        socket.write(Buffer.of(byte))
        await new Promise(setImmediate)
      }
      socket.write(request())
      expect(await text(socket)).to.include(`"x-real-ip":"${client}"`)
    })

    it(`reports the client address of HTTP/2 by ${version}, with and without TLS`, async () => {
      await start()
      expect((await askHttp2(await open(header), 'http')).headers).to.include({ 'x-real-ip': client })
      expect((await askHttp2(await openTls(header, ['h2']), 'https')).headers).to.include({
        'x-real-ip': client,
      })
    })

    for (const needsHellos of [false, true]) {
      it(`accepts ${version} together with a TLS hello${needsHellos ? ' that the gateway reads' : ''}`, async () => {
        await start({ tls: { needsHellos: () => needsHellos } })
        const socket = await openTls(header)
        socket.write(request())
        expect(await text(socket)).to.include(`"x-real-ip":"${client}"`)
      })
    }
  }

  it('serves a large body and a second request that come together with the header', async () => {
    await start()
    const body = 'abcdefg'.repeat(50_000)
    const post = `POST / HTTP/1.1\r\nHost: test\r\nContent-Length: ${body.length}\r\n\r\n${body}`
    await send(textHeader(client), post + request())
    const seen = upstream.seen.map((one) => [one.body === body, one.headers['x-real-ip']])
    expect(seen).to.deep.equal([
      [true, client],
      [false, client],
    ])
  })

  it('reports the client address of a WebSocket', async () => {
    await start()
    const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
    server.on('connection', (peer, { headers }) =>
      peer.on('message', (word) => peer.send(`${word} ${headers['x-real-ip']}`)),
    )
    await nextEvent(server, 'listening')
    model.forward(gateway, {
      path: '/ws',
      url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    })
    const socket = await open(textHeader(client))
    const webSocket = new WebSocket('ws://test/ws', { createConnection: () => socket })
    await nextEvent(webSocket, 'open')
    webSocket.send('hello')
    const [answer] = await nextEvent(webSocket, 'message')
    webSocket.terminate()
    server.close()
    expect(String(answer)).to.equal(`hello ${client}`)
  })

  it("lets ip-restriction decide by the client's address", async () => {
    await start()
    subject.addPlugin('ip-restriction', { [model.lists[0]]: ['127.0.0.1', '2001:db8::/32'] })
    expect(await send(textHeader('2001:db8::7'))).to.match(/^HTTP\/1.1 200/)
    expect(await send(textHeader(client))).to.match(/^HTTP\/1.1 403/)
  })

  it('counts each client separately in a rate limit', async () => {
    await start({ pluginClock: new ManualClock() })
    subject.addPlugin('rate-limiting', { hour: 1, policy: 'local' })
    const statuses = []
    for (const from of [client, '203.0.113.8', client])
      statuses.push((await send(textHeader(from))).slice(9, 12))
    expect(statuses).to.deep.equal(['200', '200', '429'])
  })

  const untrustedClients: [name: string, header: Buffer, address: string][] = [
    ['a named client', textHeader(client), client],
    ['an UNKNOWN client', Buffer.from('PROXY UNKNOWN\r\n'), '127.0.0.1'],
    ['a LOCAL connection', binaryHeader('2011', ipv4Block), '127.0.0.1'],
  ]
  for (const [name, header, address] of untrustedClients) {
    it(`does not give ${name} the trust of the load balancer`, async () => {
      await start()
      const response = await send(header, request(`${claims}X-Troop-Min-Position: x\r\n`))
      expect(response).to.match(/^HTTP\/1.1 200/)
      expect(lastHeaders()).to.include({ 'x-real-ip': address, 'x-forwarded-proto': 'http' })
    })
  }

  it('trusts the forwarding headers of a client whose own address is trusted, also over TLS', async () => {
    await start({ trustedIps: ['127.0.0.1', client] })
    await send(textHeader(client), request(claims))
    const socket = await openTls(textHeader(client))
    socket.write(request(claims))
    await text(socket)
    expect(upstream.seen.map(({ headers }) => headers['x-real-ip'])).to.deep.equal([
      '198.51.100.1',
      '198.51.100.1',
    ])
  })

  it('ignores the header of a peer that is not trusted, and logs that', async () => {
    await start({ trustedIps: [client] })
    await send(textHeader(client), request(claims))
    expect(lastHeaders()).to.include({ 'x-real-ip': '127.0.0.1', 'x-forwarded-proto': 'http' })
    expect(sentences()).to.include('the PROXY header of a peer that is not trusted was ignored')
  })

  it('rejects a second header, which could come from the client', async () => {
    await start()
    expect(await send(Buffer.concat([textHeader(client), textHeader('127.0.0.1')]))).to.match(
      /^HTTP\/1.1 40[05]/,
    )
  })

  it('is rejected on a listener without the flag', async () => {
    await start({ proxyProtocol: false })
    expect(await send(textHeader(client))).to.match(/^HTTP\/1.1 40[05]/)
  })

  it('closes a connection without a header, and does not count it as open', async () => {
    await start()
    expect(await exchange(gateway.port, request())).to.equal('')
    expect(sentences()).to.deep.equal(['a connection does not begin with a valid PROXY header'])
    expect(new ProxyCounters(gateway.counters).get('active')).to.equal(0)
  })

  it('closes a connection whose header takes longer than the request head timeout', async () => {
    const clock = new ManualClock()
    await start({ clock, limits: { headMs: 5000 } })
    const before = clock.pending
    const socket = await open(Buffer.from('PROXY TCP4'))
    const closed = new Promise((resolve) =>
      socket
        .on('error', () => {})
        .on('close', resolve)
        .resume(),
    )
    await until(() => clock.pending > before)
    clock.advance(5000)
    await closed
    expect(sentences()).to.deep.equal(['a PROXY header did not arrive in time'])
  })

  it('does not wait for a header when it drains', async () => {
    const clock = new ManualClock()
    await start({ clock })
    const before = clock.pending
    const socket = await connect(gateway.port)
    await until(() => clock.pending > before)
    await gateway.inbound.drain()
    expect(await text(socket)).to.equal('')
  })
})
