// The fast path: serves a client's HTTP/1.1 connection directly on the socket, without node:http, as long as
// all requests are simple. The first unusual or incomplete request head goes to node:http unchanged, and
// node:http then keeps the connection. So the fast path never decides an ambiguous case, and never rejects a
// request.

import type { Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import { SharedBufferSocket } from '../../base/node-internals/shared-buffer-socket.ts'
import type { IncomingRequest } from '../http/request.ts'
import type { ClientConnection } from './client-connection.ts'
import type { FastHead, FastRequestParser } from './fast-head.ts'
import { FastReply } from './fast-reply.ts'
import { FixedLengthBody } from './fixed-length-body.ts'
import type { ReplyContext } from './socket-reply.ts'

/** Shared by all connections of an `HttpInbound`. */
export interface FastPathDeps {
  readonly clock: Clock
  /** The buffer of all SharedBufferSockets. */
  readonly readBuffer: Buffer
  readonly parser: FastRequestParser
  readonly replies: ReplyContext
  serve(connection: ClientConnection, reply: FastReply, incoming: IncomingRequest): void
  /** The current request and its response are complete. */
  onFinish(connection: ClientConnection): void
  /** The client closed the connection in the middle of a request body. */
  onBodyAborted(connection: ClientConnection): void
  /** node:http reads the connection from now on, beginning with the bytes that are put back. */
  passToNodeHttp(socket: Socket): void
}

export class FastPath {
  readonly #deps: FastPathDeps
  readonly #connection: ClientConnection
  readonly #socket: Socket
  readonly #peer: Pick<IncomingRequest, 'remoteAddress' | 'localPort' | 'encrypted'>
  /** The reply to the current request. */
  #reply: FastReply | undefined
  /** The body of the current request, until all of it has arrived. */
  #body: FixedLengthBody | undefined

  constructor(deps: FastPathDeps, connection: ClientConnection) {
    this.#deps = deps
    this.#connection = connection
    connection.isOnFastPath = true
    const { socket } = connection
    this.#socket = socket
    const { remoteAddress = '', localPort = 0 } = socket
    this.#peer = { remoteAddress, localPort, encrypted: 'encrypted' in socket }
    if (socket instanceof SharedBufferSocket) socket.onRead = this.#onData
    else socket.on('data', this.#onData)
    socket.on('end', this.#onEnd)
    socket.on('drain', () => this.#reply?.onSocketDrain())
    socket.on('close', () => this.#onClose())
    // An error is followed by `close`.
    socket.on('error', () => {})
    // These bytes arrived together with a PROXY header.
    if (socket instanceof SharedBufferSocket && socket.readableLength > 0) this.#onData(socket.read())
  }

  /** @param chunk  overwritten after the call if the socket reads into the shared buffer */
  readonly #onData = (chunk: Buffer): void => {
    let at = this.#body ? this.#takeBody(this.#body, chunk, 0) : 0
    while (at < chunk.length) {
      // Data after the last request of a connection is ignored (RFC 9112, 9.6).
      if (this.#connection.rejection || !this.#socket.writable || this.#reply?.isLast) return
      const head = this.#reply ? undefined : this.#deps.parser.read(chunk, at)
      if (!head) {
        this.#handOverToNodeHttp(chunk.subarray(at))
        return
      }
      at = this.#begin(head, chunk, at + head.bytes)
    }
  }

  /** @returns  index in `chunk` of the end of the request's available part */
  #begin(head: FastHead, chunk: Buffer, from: number): number {
    const { method, target, headers, bodyBytes } = head
    const body = bodyBytes === 0 ? null : new FixedLengthBody(bodyBytes, this.#resume)
    const reply = new FastReply(this.#socket, this.#deps.replies, head, body, this.#onReplyClose)
    this.#reply = reply
    this.#body = body ?? undefined
    const end = body ? this.#takeBody(body, chunk, from) : from
    this.#deps.serve(this.#connection, reply, {
      method,
      target,
      httpVersion: '1.1',
      headers,
      body,
      trailers: noTrailers,
      remoteAddress: this.#peer.remoteAddress,
      localPort: this.#peer.localPort,
      encrypted: this.#peer.encrypted,
      connection: this.#socket,
      upgrade: null,
      receivedAt: this.#deps.clock.now(),
    })
    return end
  }

  #takeBody(body: FixedLengthBody, chunk: Buffer, from: number): number {
    this.#deps.replies.memory.check()
    const end = body.feed(chunk, from, this.#socket instanceof SharedBufferSocket)
    if (body.isComplete) this.#onRequestComplete()
    else if (!body.hasCapacity) this.#socket.pause()
    return end
  }

  readonly #resume = (): void => {
    if (this.#socket.isPaused()) this.#socket.resume()
  }

  #onRequestComplete(): void {
    this.#body = undefined
    if (this.#reply?.isClosed) this.#finish(this.#reply)
  }

  readonly #onReplyClose = (): void => {
    const reply = this.#reply as FastReply
    if (!this.#body || this.#socket.destroyed) {
      this.#finish(reply)
      return
    }
    // The client's body is read to the end: a close before that could lose the response.
    reply.lingersSince = Math.min(reply.lingersSince, this.#deps.clock.monotonic())
    this.#connection.slot.markLingering()
    this.#body.resume()
  }

  #finish(reply: FastReply): void {
    this.#reply = undefined
    if (reply.isHalfClosed) this.#socket.destroy()
    this.#deps.onFinish(this.#connection)
  }

  /**
   * Hands the connection over to node:http. It may parse `rest` before the current response is complete; the
   * next request is then queued.
   */
  #handOverToNodeHttp(rest: Buffer): void {
    const socket = this.#socket
    const isShared = socket instanceof SharedBufferSocket
    if (isShared) socket.onRead = undefined
    socket.off('data', this.#onData).off('end', this.#onEnd)
    this.#connection.leaveFastPath()
    this.#deps.passToNodeHttp(socket)
    socket.unshift(isShared ? Buffer.from(rest) : rest)
  }

  /** As in node:http, a client that ends its side has disconnected. */
  readonly #onEnd = (): void => {
    if (this.#body) this.#deps.onBodyAborted(this.#connection)
    else this.#socket.end()
  }

  #onClose(): void {
    this.#body?.destroy(new Error('the client has disconnected'))
    this.#body = undefined
    this.#reply?.onSocketClose()
  }
}

function noTrailers(): readonly string[] {
  return []
}
