// An HTTP/2 client for one request, which it repeats. The client of node:http2 costs more than nginx, and
// could not keep it busy.
import type { Socket } from 'node:net'
import {
  endHeaders,
  endStream,
  type Frame,
  frame,
  int32,
  preface,
  readFrames,
  text,
  types,
} from '../../support/proxy/http2-frames.ts'
import { type Connection, UnexpectedResponse } from './connection.ts'
import {
  ack,
  indexed,
  literalPath,
  literalToIndex,
  newestIndex,
  status200,
  windowBytes,
} from './http2-numbers.ts'
import type { Exchange } from './traffic.ts'

interface Stream extends PromiseWithResolvers<void> {
  bodyBytes: number
  hasHead: boolean
}

export class Http2Connection implements Connection {
  readonly #socket: Socket
  readonly #exchange: Exchange
  readonly #streams = new Map<number, Stream>()
  readonly #laterBlock: Buffer
  readonly #firstBlock: Buffer
  #nextStream = 1
  #unsent: Buffer[] = []
  #rest: Buffer = Buffer.alloc(0)
  #windowLeft = 0

  constructor(socket: Socket, exchange: Exchange) {
    this.#socket = socket
    this.#exchange = exchange
    ;[this.#firstBlock, this.#laterBlock] = headerBlocks(exchange)
    socket.on('read', (chunk: Buffer) => this.#read(chunk))
    socket.on('error', (error) => this.#fail(error))
    socket.on('close', () => this.#fail(new Error('the proxy closed a connection')))
    this.#send(preface)
    this.#useWindow(0)
  }

  ask(): Promise<void> {
    if (this.#socket.destroyed) return Promise.reject(new Error('the proxy closed an idle connection'))
    const { body } = this.#exchange
    const id = this.#nextStream
    this.#nextStream += 2
    const block = id === 1 ? this.#firstBlock : this.#laterBlock
    this.#send(frame('headers', body ? endHeaders : endHeaders | endStream, id, block))
    if (body) this.#send(frame('data', endStream, id, body))
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.#streams.set(id, { promise, resolve, reject, bodyBytes: 0, hasHead: false })
    return promise
  }

  close(): void {
    this.#socket.destroy()
  }

  /** The frames of one event loop iteration leave in one write. */
  #send(bytes: Buffer): void {
    if (this.#unsent.push(bytes) > 1) return
    setImmediate(() => this.#socket.write(Buffer.concat(this.#unsent.splice(0))))
  }

  #read(chunk: Buffer): void {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk])
    const rest = readFrames(bytes, (received) => this.#handle(received))
    this.#rest = rest.length === 0 ? rest : Buffer.from(rest)
  }

  #handle(received: Frame): void {
    const { type, flags, payload } = received
    if (type === types.headers || type === types.data) this.#continueResponse(received)
    else if (type === types.settings && flags !== ack) this.#send(frame('settings', ack, 0))
    else if (type === types.ping && flags !== ack) this.#send(frame('ping', ack, 0, payload))
    else if (type === types.goaway || (type === types.reset && this.#streams.has(received.stream)))
      this.#fail(new Error(`the proxy sent GOAWAY or RST_STREAM: ${payload.toString('hex')}`))
  }

  #continueResponse({ type, flags, stream: id, payload }: Frame): void {
    const stream = this.#streams.get(id)
    if (stream === undefined) return
    const { responseBody } = this.#exchange
    if (type === types.data) {
      const expected = responseBody.subarray(stream.bodyBytes, stream.bodyBytes + payload.length)
      if (!payload.equals(expected)) stream.reject(new UnexpectedResponse(String(payload), 200))
      stream.bodyBytes += payload.length
      this.#useWindow(payload.length)
    } else if (!stream.hasHead) {
      stream.hasHead = true
      if (payload[0] !== status200) stream.reject(new UnexpectedResponse('the status is not 200', undefined))
    }
    if ((flags & endStream) === 0) return
    this.#streams.delete(id)
    if (stream.bodyBytes === responseBody.length) stream.resolve()
    // A gRPC call fails with the status 200 and no body.
    else if (stream.bodyBytes === 0) stream.reject(new UnexpectedResponse('there is no body', undefined))
    else stream.reject(new UnexpectedResponse(`the body has ${stream.bodyBytes} bytes`, 200))
  }

  #useWindow(bytes: number): void {
    this.#windowLeft -= bytes
    if (this.#windowLeft > windowBytes / 2) return
    this.#windowLeft += windowBytes
    this.#send(frame('windowUpdate', 0, 0, int32(windowBytes)))
  }

  #fail(error: Error): void {
    for (const stream of this.#streams.values()) stream.reject(error)
    this.#socket.destroy()
  }
}

/**
 * As in a browser, the first request puts all fields but the path into the HPACK table, and later ones
 * refer to it.
 */
function headerBlocks({ method, target, headers }: Exchange): [first: Buffer, later: Buffer] {
  const path = Buffer.concat([Buffer.of(literalPath), text(target)])
  const fields = Object.entries({
    ':method': method,
    ':scheme': 'https',
    ':authority': 'localhost',
    ...headers,
  })
  const literals = fields.flatMap(([name, value]) => [Buffer.of(literalToIndex), text(name), text(value)])
  const indexes = fields.map((_, i) => indexed | (newestIndex + fields.length - 1 - i))
  return [Buffer.concat([path, ...literals]), Buffer.concat([path, Buffer.from(indexes)])]
}
