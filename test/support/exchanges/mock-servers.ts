// The upstreams and log receivers behind the node. Each port has a placeholder with the server's name.
import { createSocket } from 'node:dgram'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import {
  createServer as createHttp2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2'
import { createServer as createTcpServer, type Server, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import type { Duplex } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { freePort } from '../network/free-port.ts'
import { nextEvent } from '../wait.ts'
import { groupHeaders, type HeaderValues, type Message } from './client.ts'
import { sortKeys } from './views.ts'

type Handler = (request: IncomingMessage, body: string, response: ServerResponse) => unknown

/** The headers that every proxied request has. The proxy's exchanges cover them. */
const usualHeaders =
  /^(connection|via|x-real-ip|x-kong-request-id|x-say|x-forwarded-(for|proto|host|port|path|prefix))$/

export class MockServers {
  readonly ports: Record<string, number> = {}
  /** The number of complete requests that the HTTP servers have received. */
  requests = 0
  readonly #messages = new Map<string, Message[]>()
  readonly #releases = new DisposableStack()

  async start(): Promise<this> {
    for (const name of ['upstream', 'first', 'second', 'third', 'frail'])
      await this.#listen(name, this.#http(followOrders).on('upgrade', acceptWebSocket))
    await this.#listen('echo', this.#http(echo))
    await this.#listen('grpc', createHttp2Server().on('stream', reportGrpcHeaders))
    await this.#listen('grpc echo', createHttp2Server().on('stream', this.#echoGrpc))
    await this.#listen('http receiver', this.#http(this.#receiveHttp))
    await this.#listen('tcp receiver', createTcpServer(this.#receiveLines))
    await this.#listen('directory', createTcpServer(this.#answerBinds))
    await this.#listen(
      'deaf port',
      createTcpServer((socket) => socket.destroy()),
    )
    await this.#receiveDatagrams()
    this.ports.closed = await freePort()
    return this
  }

  stop(): void {
    this.#releases.dispose()
  }

  /** The unread messages of `tcp`, `udp`, `ldap`, `grpc`, or of a path of the HTTP receiver. */
  messagesOf(receiver: string): Message[] {
    const messages = this.#messages.get(receiver) ?? []
    this.#messages.set(receiver, messages)
    return messages
  }

  async #listen(name: string, server: Server): Promise<void> {
    const port = await freePort()
    server.on('connection', (socket) => {
      socket.on('error', () => {})
      this.#releases.defer(() => socket.destroy())
    })
    await nextEvent(server.listen(port, '127.0.0.1'), 'listening')
    this.#releases.defer(() => server.close())
    this.ports[name] = port
  }

  #http(handle: Handler): Server {
    // An idle connection that the server closes would cause a retry.
    return createServer({ keepAliveTimeout: 600_000 }, async (request, response) => {
      const body = await text(request).catch(() => undefined)
      if (body === undefined) return
      this.requests++
      await handle(request, body, response)
    })
  }

  readonly #receiveHttp: Handler = ({ method, url = '', headers }, body, response) => {
    const [path = ''] = url.split('?')
    const head = { ...(headers as HeaderValues), ':request': `${method} ${url}` }
    this.messagesOf(path).push({ headers: head, body })
    response.end('ok')
  }

  readonly #receiveLines = (input: Socket) => {
    createInterface({ input })
      .on('line', (line) => this.messagesOf('tcp').push({ headers: {}, body: `${line}\n` }))
      .on('error', () => {})
  }

  async #receiveDatagrams(): Promise<void> {
    const port = await freePort()
    const socket = createSocket('udp4', (bytes) => {
      this.messagesOf('udp').push({ headers: {}, body: String(bytes) })
    })
    await nextEvent(socket.bind(port, '127.0.0.1'), 'listening')
    this.#releases.defer(() => socket.close())
    this.ports['udp receiver'] = port
  }

  /** Accepts simple LDAP binds with the password "right". The user "down" closes the connection. */
  readonly #answerBinds = (socket: Socket) => {
    socket.on('data', (bytes: Buffer) => {
      const messageId = bytes.subarray(2, 4 + bytes.readUInt8(3))
      const operation = bytes.subarray(2 + messageId.length)
      const [bindRequest, success, invalidCredentials] = [0x60, 0, 49]
      if (operation[0] !== bindRequest) return void socket.end()
      const name = String(operation.subarray(7, 7 + operation.readUInt8(6)))
      this.messagesOf('ldap').push({ headers: {}, body: name })
      if (name.includes('=down,')) return void socket.destroy()
      const isValid = /^cn=[^,]+,dc=test$/.test(name) && String(operation).endsWith('right')
      const result = [0x61, 7, 0x0a, 1, isValid ? success : invalidCredentials, 4, 0, 4, 0]
      socket.write(Buffer.from([0x30, messageId.length + result.length, ...messageId, ...result]))
    })
  }

  /** Returns the message of the call. A message that starts with "no" gets status 5. */
  readonly #echoGrpc = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    const chunks: Buffer[] = []
    stream.on('error', () => {}).on('data', (chunk: Buffer) => chunks.push(chunk))
    stream.on('end', () => {
      const frame = Buffer.concat(chunks)
      const fails = String(frame.subarray(5, 7)) === 'no'
      const trailers = fails ? { 'grpc-status': '5', 'grpc-message': 'not there' } : { 'grpc-status': '0' }
      this.messagesOf('grpc').push({ headers: headers as HeaderValues, body: frame.toString('hex') })
      stream.respond({ ':status': 200, 'content-type': headers['content-type'] }, { waitForTrailers: true })
      stream.on('wantTrailers', () => stream.sendTrailers(trailers)).end(fails ? undefined : frame)
    })
  }
}

/**
 * Responds with the request that it received. The header `x-do` changes that, with a list of orders:
 * `status=`, `body=`, `header=name:value`, `long=` (a header of that many bytes), `raw=` (the whole response,
 * URL-encoded), `wait=` (ms before the response), `pause=` (ms within the body), `reset`, `close` and `hang`.
 */
async function followOrders(request: IncomingMessage, received: string, response: ServerResponse) {
  const { method, url, socket } = request
  const { 'x-do': list = '', ...headers } = groupHeaders(request.rawHeaders)
  const orders = String(list)
    .split(',')
    .map((order) => order.split(/=(.*)/))
  const order = Object.fromEntries(orders.map(([name, value = '']) => [name, value]))
  if ('hang' in order) return
  if (order.wait) await delay(Number(order.wait), undefined, { ref: false })
  if ('reset' in order) return void socket.resetAndDestroy()
  if ('close' in order) return void socket.destroy()
  if (order.raw) return void socket.end(decodeURIComponent(order.raw))
  for (const [, field = ''] of orders.filter(([name]) => name === 'header'))
    response.appendHeader(...(field.split(/:(.*)/, 2) as [string, string]))
  if (order.long) response.setHeader('x-long', 'x'.repeat(Number(order.long)))
  if (order.body === undefined) response.setHeader('content-type', 'application/json')
  response.statusCode = Number(order.status ?? 200)
  const seen = { upstream: socket.localPort, method, url, headers: sortKeys(headers), body: received }
  const body: string = order.body ?? JSON.stringify(seen)
  if (!order.pause) return void response.end(body)
  response.write(body.slice(0, 5))
  await delay(Number(order.pause), undefined, { ref: false })
  response.end(body.slice(5))
}

/**
 * Responds with the request that it received, without the usual headers. The header `x-say` changes that,
 * with a JSON object: `status`, `headers`, `body`, and `raw` to add the header names in their original case.
 * The prefix `x-b3-` before `x-n` or `x-say` is dropped. It keeps these headers out of proxy-cache's key.
 */
function echo(request: IncomingMessage, body: string, response: ServerResponse): void {
  const { method, url, socket, rawHeaders } = request
  const received = Object.entries(request.headers).map(
    ([name, value]) => [name.replace(/^x-b3-(?=x-)/, ''), value] as const,
  )
  const say = JSON.parse(String(new Map(received).get('x-say') ?? '{}'))
  const fields = received
    .filter(([name]) => !usualHeaders.test(name))
    .filter(([name, value]) => name !== 'host' || value !== `127.0.0.1:${socket.localPort}`)
    .map(([name, value]) => [name, Buffer.from(String(value), 'latin1').toString()])
  const names = rawHeaders.filter((name, i) => i % 2 === 0 && !usualHeaders.test(name.toLowerCase()))
  const headers = sortKeys(Object.fromEntries(fields))
  response.writeHead(say.status ?? 200, { 'content-type': 'application/json', ...say.headers })
  response.end(say.body ?? JSON.stringify({ method, url, headers, body, raw: say.raw && names.sort() }))
}

function acceptWebSocket({ url, headers }: IncomingMessage, socket: Duplex): void {
  if (url?.includes('refuse')) return void socket.end('HTTP/1.1 403 Forbidden\r\ncontent-length: 2\r\n\r\nno')
  const names = ['connection', 'upgrade', 'sec-websocket-key', 'sec-websocket-protocol', 'host', 'via']
  const received = names.map((name) => `${name}=${headers[name] ?? ''}`).join('; ')
  const fields = `connection: Upgrade\r\nupgrade: websocket\r\nx-received: ${received}`
  socket.write(`HTTP/1.1 101 Switching Protocols\r\n${fields}\r\n\r\n`)
}

/** Responds with an empty message, and with some of the call's headers in `x-received`. */
function reportGrpcHeaders(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
  const received = [':path', ':authority', ':method', 'te', 'via', 'content-type', 'x-a']
    .filter((name) => name in headers)
    .map((name) => `${name}=${headers[name]}`)
  const head = { ':status': 200, 'content-type': 'application/grpc', 'x-received': received.join('; ') }
  stream.on('error', () => {}).resume()
  stream.on('end', () => {
    if (headers[':path']?.endsWith('/Fail'))
      return stream.respond({ ...head, 'grpc-status': '9', 'grpc-message': 'not now' }, { endStream: true })
    stream.respond(head, { waitForTrailers: true })
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0', 'x-last': '1' }))
    stream.end(Buffer.alloc(5))
  })
}
