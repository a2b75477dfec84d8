// The services behind the node, and the receivers of its logs. They run in the test's process, outside the
// memory limit.
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2'
import { type AddressInfo, createServer as createTcpServer, type Server, type Socket } from 'node:net'
import type { Readable, Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { setTimeout } from 'node:timers/promises'
import { WebSocketServer } from 'ws'
import { freePort } from '../../support/network/free-port.ts'
import { type Buffers, narrow } from './narrow-sockets.ts'
import {
  bodyOf,
  grpcMessageOf,
  lengthOf,
  type Order,
  PayloadCheck,
  parseOrder,
  type Side,
  textOf,
  untilReleased,
} from './payload.ts'

const usage = '"usage":{"prompt_tokens":1,"completion_tokens":1}'
/** Both templates are also valid responses of an AI model. */
const completion = `{"choices":[{"index":0,"message":{"role":"assistant","content":"$"}}],${usage}}`
const events = `data: {"choices":[{"index":0,"delta":{"content":"$"}}],${usage}}\n\ndata: [DONE]\n\n`

/** Ends a stall before the node's timeouts of 60 s do, however long the load takes to build up. */
export const stallMsMax = 40_000

const slowReceiverMs = 2000

export class Services {
  /** Open responses of `/events`. */
  readonly eventStreams = new Set<ServerResponse>()
  /** Offsets of the orders (instructions for the service, see payload.ts) that have arrived. */
  readonly seen = new Set<number>()
  /** Nothing listens on these ports until `reviveReceivers`. */
  readonly deadPorts: Readonly<Record<'http' | 'tcp', number>>
  readonly #http = this.#httpServer()
  readonly #grpc = createHttp2Server({ maxSessionMemory: 2000 })
  readonly #sockets = new Set<Socket>()
  readonly #released = Promise.withResolvers<void>()
  readonly #revived = {
    http: this.#httpServer(),
    tcp: createTcpServer((socket) => socket.resume()),
  }
  readonly #buffers: Buffers
  #receiverMs = slowReceiverMs

  private constructor(deadPorts: Services['deadPorts'], buffers: Buffers) {
    this.#buffers = buffers
    this.deadPorts = deadPorts
  }

  static async start(releases: AsyncDisposableStack, buffers: Buffers = 'narrow'): Promise<Services> {
    const services = new Services({ http: await freePort(), tcp: await freePort() }, buffers)
    new WebSocketServer({ server: services.#http }).on('connection', (socket) =>
      socket.on('message', (data) => socket.send(data)).on('error', () => socket.terminate()),
    )
    services.#grpc.on('stream', (stream: ServerHttp2Stream) => {
      stream.on('error', () => stream.destroy())
      services.#serveCall(stream).catch(() => stream.destroy())
    })
    for (const server of [services.#http, services.#grpc, ...Object.values(services.#revived)]) {
      server.on('connection', (socket: Socket) => services.#track(socket))
      releases.defer(() => void server.close())
    }
    releases.defer(() => services.closeConnections())
    await services.#listen(services.#http, 0)
    await services.#listen(services.#grpc, 0)
    return services
  }

  get port(): number {
    return (this.#http.address() as AddressInfo).port
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`
  }

  get grpcUrl(): string {
    return `grpc://127.0.0.1:${(this.#grpc.address() as AddressInfo).port}`
  }

  /** Waits for `ms`, which may be `untilReleased`. */
  pause(ms: number): Promise<void> {
    if (ms !== untilReleased) return setTimeout(ms)
    return Promise.race([this.#released.promise, setTimeout(stallMsMax, undefined, { ref: false })])
  }

  release(): void {
    this.#released.resolve()
  }

  /** Starts the dead receivers, and makes the slow ones quick. */
  async reviveReceivers(): Promise<void> {
    this.#receiverMs = 0
    await this.#listen(this.#revived.http, this.deadPorts.http)
    await this.#listen(this.#revived.tcp, this.deadPorts.tcp)
  }

  failReceivers(): void {
    this.#receiverMs = slowReceiverMs
    for (const server of Object.values(this.#revived)) server.close()
  }

  closeConnections(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  async #listen(server: Server, port: number): Promise<void> {
    await once(server.listen({ host: '127.0.0.1', port, backlog: 4096 }), 'listening')
    if (this.#buffers === 'narrow') narrow(server)
  }

  #httpServer() {
    const options = { maxHeaderSize: 2 ** 17, requestTimeout: 0, keepAliveTimeout: 0 }
    return createServer(options, (request, response) => {
      this.#route(request, response).catch(() => response.destroy())
    })
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket)
    socket.on('error', () => socket.destroy()).on('close', () => this.#sockets.delete(socket))
  }

  async #route(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://service')
    const [, role, detail] = pathname.split('/')
    if (role === 'events') {
      this.eventStreams.add(response.on('close', () => this.eventStreams.delete(response)))
      response.writeHead(200, { 'content-type': 'text/event-stream' }).write(': open\n\n')
    } else if (role === 'logs') {
      await once(request.resume(), 'end')
      await setTimeout(this.#receiverMs)
      response.end()
    } else if (role === 'endless') await pipeline(endless(), response)
    else if (role === 'model') await this.#repeat(request, response, detail as Side)
    else await this.#serve(request, response, role === 'stream', searchParams.get('order'))
  }

  /** @param label  the order of a request without a body */
  async #serve(request: Readable, response: ServerResponse, isStream: boolean, label: string | null) {
    const received = await this.#receive(request, 'requestBytes')
    const order = label ? parseOrder(label) : received
    if (!order) return rejectDamaged(response)
    const pieces = bodyOf(order, 'responseBytes', isStream ? events : completion)
    response.setHeader('content-type', isStream ? 'text/event-stream' : 'application/json')
    if (order.hasLength && !isStream) response.setHeader('content-length', lengthOf(pieces))
    await this.#respond(response, pieces, order)
  }

  /** Acts as the model of an AI transformer, which returns the payload that it gets. */
  async #repeat(request: Readable, response: ServerResponse, side: Side): Promise<void> {
    const order = await this.#receive(request, side)
    if (!order) return rejectDamaged(response)
    await this.#respond(response, bodyOf(order, side, completion), order)
  }

  async #serveCall(stream: ServerHttp2Stream): Promise<void> {
    const order = await this.#receive(stream, 'requestBytes')
    stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true })
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': order ? '0' : '3' }))
    if (order) await this.#respond(stream, grpcMessageOf(order, 'responseBytes'), order)
    else stream.end()
  }

  /** Returns the order of a body that has arrived intact. */
  async #receive(request: Readable, side: Side): Promise<Order | undefined> {
    const check = new PayloadCheck(side)
    for await (const chunk of request.iterator({ destroyOnReturn: false })) {
      const hadOrder = check.order !== undefined
      check.write(chunk)
      if (hadOrder || !check.order) continue
      this.seen.add(check.order.offset)
      if (check.order.pause === 'request') await this.pause(check.order.pauseMs)
    }
    return check.isIntact ? check.order : undefined
  }

  async #respond(response: Writable, pieces: readonly Buffer[], { offset, pause, pauseMs }: Order) {
    this.seen.add(offset)
    if (pause === 'head') await this.pause(pauseMs)
    for (const piece of pieces) {
      if (pause === 'drip') await this.pause(pauseMs / pieces.length)
      if (pause === 'response' && piece === pieces.at(-1)) await this.pause(pauseMs)
      if (response.destroyed) return
      response.write(piece)
    }
    response.end()
  }
}

function* endless(): Generator<Buffer> {
  while (true) yield textOf(0, 65_536)
}

function rejectDamaged(response: ServerResponse): void {
  response.writeHead(422).end('{"message":"the service got a damaged body"}')
}
