// tcp-log against receivers that are healthy, slow, unreachable, hanging or misbehaving, on real sockets.

import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { expect } from 'chai'
import { isObject, type JsonObject } from '../../../../src/base/json.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { freePort } from '../../../support/network/free-port.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { route, type Subject } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'
import { eventually, nextEvent, until } from '../../../support/wait.ts'

/** Records the received data, by connection. */
class Receiver {
  readonly sockets: Socket[] = []
  readonly texts: string[] = []
  ended = 0
  /** Called first for each new connection. */
  onConnection: (socket: Socket) => void = () => {}
  #server: Server | undefined

  async start(port = 0): Promise<this> {
    this.#server = createServer((socket) => this.#take(socket)).listen(port, '127.0.0.1')
    await nextEvent(this.#server, 'listening')
    return this
  }

  get port(): number {
    const server = this.#server as Server
    return (server.address() as AddressInfo).port
  }

  /** All complete lines. */
  get records(): JsonObject[] {
    return this.texts.flatMap((text) => text.split('\n').slice(0, -1)).map((line) => JSON.parse(line))
  }

  async stop(): Promise<void> {
    const server = this.#server as Server
    if (!server.listening) return
    server.close()
    for (const socket of this.sockets) socket.destroy()
    await nextEvent(server, 'close')
  }

  #take(socket: Socket): void {
    const i = this.sockets.push(socket) - 1
    this.texts[i] = ''
    socket.on('error', () => {})
    socket.on('end', () => {
      this.ended++
    })
    socket.on('data', (chunk) => {
      this.texts[i] += String(chunk)
    })
    this.onConnection(socket)
  }
}

describe('tcp-log', () => {
  let upstream: Upstream
  let receiver: Receiver
  let gateway: TestGateway
  let subject: Subject

  beforeEach(async () => {
    upstream = await new Upstream().start()
    receiver = await new Receiver().start(await freePort())
    gateway = await new TestGateway().start()
    subject = route.forward(gateway, { host: 'test', url: upstream.url })
  })

  afterEach(async () => {
    await gateway.stop()
    await receiver.stop()
    await upstream.stop()
  })

  const add = async (config: JsonObject = {}, to = subject) =>
    to.addPlugin(
      'tcp-log',
      await route.complete('tcp-log', { host: '127.0.0.1', port: receiver.port, ...config }),
    )
  const call = (path = '/', ...headers: string[]) =>
    ask(gateway.port, path, { headers: ['Host', 'test', ...headers] })
  const paths = () => receiver.records.map(({ request }) => (isObject(request) ? request.uri : undefined))
  const dropped = () => gateway.lines.flatMap(({ fields }) => (fields.dropped as number | undefined) ?? [])

  it('sends each record as a line of JSON, also of rejected requests', async () => {
    await add()
    await call('/get?x=1')
    subject.addPlugin('key-auth', await route.complete('key-auth', {}))
    await call('/refused')
    await eventually(() => expect(receiver.records.length).equal(2))
    expect(receiver.texts).have.length(1)
    expect(receiver.texts[0]).match(/^\{[^\r\n]*\}\n\{[^\r\n]*\}\n$/)
    expect(receiver.records[0]).deep.include({ client_ip: '127.0.0.1' })
    expect(receiver.records[1]?.response).deep.include({ status: 401 })
    expect(paths()).deep.equal(['/get?x=1', '/refused'])
  })

  it('shares one connection per receiver between all routes and requests @slow', async () => {
    const other = route.forward(gateway, { host: 'other', url: upstream.url })
    await add()
    await add({}, other)
    const calls = Array.from({ length: 100 }, (_, i) =>
      ask(gateway.port, `/${i}`, { headers: ['Host', i % 2 ? 'test' : 'other'] }),
    )
    await Promise.all(calls)
    await eventually(() => expect(receiver.records.length).equal(100))
    expect(receiver.sockets.length).equal(1)
    expect(new Set(paths()).size).equal(100)
  })

  it('reconnects without losing records after the receiver has closed the connection', async () => {
    await add()
    for (let i = 0; i < 5; i++) {
      await call(`/${i}`)
      await eventually(() => expect(receiver.records.length).equal(i + 1))
      receiver.sockets.at(-1)?.end()
      await eventually(() => expect(receiver.ended).equal(i + 1))
    }
    expect(receiver.sockets.length).equal(5)
    expect(paths()).deep.equal(['/0', '/1', '/2', '/3', '/4'])
    expect(dropped()).deep.equal([])
  })

  it('continues with the next record after a connection reset', async () => {
    await add()
    receiver.onConnection = (socket) => socket.once('data', () => socket.resetAndDestroy())
    for (let i = 0; i < 3; i++) {
      await call(`/lost-${i}`)
      await until(() => receiver.sockets[i]?.closed === true)
    }
    receiver.onConnection = () => {}
    await call('/kept')
    await eventually(() => expect(paths()).include('/kept'))
  })

  it('closes a connection that is idle for the keepalive time', async () => {
    await add({ keepalive: 50 })
    for (const times of [1, 2]) {
      await call()
      await eventually(() => expect(receiver.ended).equal(times))
    }
    expect(receiver.records.length).equal(2)
  })

  it('keeps records for an unreachable receiver, and sends them in order later', async () => {
    const { port } = receiver
    await add()
    await receiver.stop()
    for (let i = 0; i < 5; i++) await call(`/${i}`)
    await until(() => gateway.lines.length > 0)
    expect(gateway.lines[0]?.sentence).match(/records queued/)
    expect(gateway.lines[0]?.fields).include({ receiver: `127.0.0.1:${port}` })
    receiver = await new Receiver().start(port)
    await eventually(() => expect(receiver.records.length).equal(5))
    expect(paths()).deep.equal(['/0', '/1', '/2', '/3', '/4'])
    expect(dropped()).deep.equal([])
  })

  it('delays no request for a receiver that does not read, and drops its records @slow', async () => {
    await add({ timeout: 100 })
    receiver.onConnection = (socket) => socket.pause()
    // More than the socket buffers hold, so some records have to wait in the gateway.
    const padding = ['X-Padding', 'x'.repeat(10_000)]
    for (let i = 0; dropped().length === 0; i++) expect((await call(`/${i}`, ...padding)).status).equal(200)
    expect(gateway.lines[0]?.sentence).equal('log records dropped: receiver does not accept them')
    expect(String(gateway.lines[0]?.fields.error)).match(/no progress within 100 ms/)
    receiver.onConnection = () => {}
    for (const socket of receiver.sockets) socket.resume()
    await call('/well')
    await until(() => paths().includes('/well'))
    // Whatever was dropped, no line begins in the middle of another.
    for (const record of receiver.records) expect(record).include.keys('request', 'client_ip')
  })

  it('ignores data from the receiver', async () => {
    await add()
    receiver.onConnection = (socket) => socket.write('x'.repeat(1_000_000))
    for (let i = 0; i < 3; i++) await call(`/${i}`)
    await eventually(() => expect(receiver.records.length).equal(3))
  })

  it('sends the remaining records before it stops @slow', async () => {
    await add()
    await Promise.all(Array.from({ length: 40 }, (_, i) => call(`/${i}`)))
    await gateway.stop()
    await eventually(() => expect(receiver.ended).equal(1))
    expect(receiver.records.length).equal(40)
    await gateway.start()
  })
})
