// The services behind the node, and the receivers of its logs. They run in the test's process, outside the
// memory limit.
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo, Server, Socket } from 'node:net'
import type { Readable, Writable } from 'node:stream'
import { setTimeout } from 'node:timers/promises'
import { WebSocketServer } from 'ws'
import { freePort } from '../../support/network/free-port.ts'
import { narrow } from './narrow-sockets.ts'
import { bodyOf, lengthOf, type Order, PayloadCheck, parseOrder } from './payload.ts'

/** It passes for the response of a model, too. */
const completion =
  '{"choices":[{"index":0,"message":{"role":"assistant","content":"$"}}],"usage":{"prompt_tokens":1,"completion_tokens":1}}'

const slowReceiverMs = 2000

export class Services {
  /** Open responses of `/events`. */
  readonly eventStreams = new Set<ServerResponse>()
  /** Nothing listens on it. */
  deadPort = 0
  readonly #http = createServer({ maxHeaderSize: 2 ** 17, requestTimeout: 0, keepAliveTimeout: 0 })
  readonly #sockets = new Set<Socket>()

  static async start(releases: AsyncDisposableStack): Promise<Services> {
    const services = new Services()
    services.#http.on('request', (request, response) => services.#route(request, response))
    new WebSocketServer({ server: services.#http }).on('connection', (socket) =>
      socket.on('message', (data) => socket.send(data)).on('error', () => socket.terminate()),
    )
    services.deadPort = await freePort()
    await services.#listen(services.#http, 0, releases)
    return services
  }

  get port(): number {
    return (this.#http.address() as AddressInfo).port
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`
  }

  async #listen(server: Server, port: number, releases: AsyncDisposableStack): Promise<void> {
    server.on('connection', (socket) => {
      this.#sockets.add(socket)
      socket.on('error', () => socket.destroy()).on('close', () => this.#sockets.delete(socket))
    })
    await once(server.listen({ host: '127.0.0.1', port, backlog: 4096 }), 'listening')
    narrow(server)
    releases.defer(() => {
      server.close()
      for (const socket of this.#sockets) socket.destroy()
    })
  }

  #route(request: IncomingMessage, response: ServerResponse): void {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://service')
    if (pathname === '/events') {
      this.eventStreams.add(response.on('close', () => this.eventStreams.delete(response)))
      response.writeHead(200, { 'content-type': 'text/event-stream' }).write(': open\n\n')
    } else if (pathname.startsWith('/logs/')) {
      request.resume().on('end', () => void setTimeout(slowReceiverMs).then(() => response.end()))
    } else void serve(request, response, searchParams.get('order')).catch(() => response.destroy())
  }
}

/** @param label  the order of a request without a body */
async function serve(request: IncomingMessage, response: ServerResponse, label: string | null) {
  const check = await receive(request)
  const order = label ? parseOrder(label) : check.isIntact && check.order
  if (!order) return void response.writeHead(422).end('the service got a damaged body')
  const pieces = bodyOf(order, 'responseBytes', completion)
  if (order.pause === 'head') await setTimeout(order.pauseMs)
  response.setHeader('content-type', 'application/json')
  if (order.hasLength) response.setHeader('content-length', lengthOf(pieces))
  await respond(response, pieces, order)
}

async function receive(request: Readable): Promise<PayloadCheck> {
  const check = new PayloadCheck('requestBytes')
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    const isFirst = !check.order
    check.write(chunk)
    if (isFirst && check.order?.pause === 'request') await setTimeout(check.order.pauseMs)
  }
  return check
}

async function respond(response: Writable, pieces: readonly Buffer[], { pause, pauseMs }: Order) {
  for (const [i, piece] of pieces.entries()) {
    if (pause === 'drip') await setTimeout(pauseMs / pieces.length)
    if (pause === 'response' && i === pieces.length - 1) await setTimeout(pauseMs)
    if (response.destroyed) return
    response.write(piece)
  }
  response.end()
}
