// Writes the response to an HTTP/1.1 request that node:http has parsed.

import type { IncomingMessage, ServerResponse } from 'node:http'
import { hasBody } from '../../base/http/request-body.ts'
import { SharedBufferSocket } from '../../base/node-internals/shared-buffer-socket.ts'
import { resetSocket, resetUnlessEnded } from '../../base/os/socket-reset.ts'
import { freeAfterWrite } from '../../base/spare-bytes.ts'
import { headerFlags } from '../http/field-names.ts'
import { Headers } from '../http/headers.ts'
import { isBodilessStatus } from '../http/response-encoding.ts'
import type { ConnectionSlot } from './connection-slot.ts'
import { canHaveTrailers, headText, inlineBodyBytesMax, lastChunk, latin1, reasonPhraseOf } from './head.ts'
import type { Reply } from './inbound.ts'
import { type ReplyContext, SocketReply } from './socket-reply.ts'

export class HttpReply extends SocketReply implements Reply {
  readonly #request: IncomingMessage
  readonly #response: ServerResponse
  readonly #slot: ConnectionSlot
  readonly #writtenBefore: number
  /** The headers as sent. */
  #headers = new Headers()
  #isBodiless = false
  /** True if only the close of the connection marks the end of the body, as for HTTP/1.0 without a length. */
  #endsByClose = false
  #hasBodyBegun = false
  /** The first chunk, which waits with the head until the flush. */
  #firstChunk: Uint8Array | undefined
  #isEnded = false
  #isHalfClosed = false
  #isClosed = false

  constructor(
    request: IncomingMessage,
    response: ServerResponse,
    context: ReplyContext,
    slot: ConnectionSlot,
  ) {
    super(request.socket, context)
    this.#request = request
    this.#response = response
    this.#slot = slot
    this.#writtenBefore = request.socket.bytesWritten
    response.on('drain', () => this.observer.onDrain())
    response.on('error', () => response.destroy())
    response.once('close', () => this.#close(response.writableFinished))
  }

  get isOpen(): boolean {
    return !this.#isClosed && !this.#isEnded && !this.isAborted && !this.#response.destroyed
  }

  get bytesSent(): number {
    return this.socket.bytesWritten - this.#writtenBefore
  }

  get isUploading(): boolean {
    return !this.#request.complete && this.#request.readableFlowing === true
  }

  get isRequestComplete(): boolean {
    // A request without a body arrives here before node:http marks it as complete.
    return this.#request.complete || !hasBody(this.#request)
  }

  writeInformational(status: number, headers: Headers): void {
    const { socket, headersSent } = this.#response
    // Without a socket, an earlier response is not complete yet. HTTP/1.0 has no 1xx responses (RFC
    // 9110, 15.2).
    if (!this.isOpen || !socket || headersSent || socket.writableNeedDrain) return
    if (this.#request.httpVersionMinor > 0) socket.write(headText(status, undefined, headers), 'latin1')
  }

  writeHead(status: number, reason: string | undefined, headers: Headers): void {
    if (!this.isOpen) return
    const { method, httpVersionMinor } = this.#request
    const withTrailers = httpVersionMinor > 0 && canHaveTrailers(method as string, status, headers)
    // node:http frames the body.
    const dropped = withTrailers
      ? headerFlags.transferEncoding
      : headerFlags.transferEncoding | headerFlags.trailer
    const sent = new Headers(headers.fields.filter((field) => (field.flags & dropped) === 0))
    // If the response has a `Connection` header, such as `Upgrade`, node:http ignores the request's
    // `Connection` header.
    const isLast = !this.#response.shouldKeepAlive && !/close/i.test(headers.get('connection') ?? 'close')
    if (isLast || this.isRequestAborted || !this.context.keepsAlive()) sent.append('Connection', 'close')
    this.#headers = sent
    this.#isBodiless = method === 'HEAD' || isBodilessStatus(status)
    this.#response.writeHead(status, reasonPhraseOf(status, reason), sent.raw())
    if (httpVersionMinor === 0) this.#guardClose()
    // The body may take long. If its first chunk follows in this event loop iteration, both are sent in one
    // packet.
    this.scheduleFlush()
  }

  /** A client would take an orderly close for the end of the body (RFC 9112, 8). */
  #guardClose(): void {
    this.#endsByClose =
      !this.#isBodiless && !this.#response.chunkedEncoding && !this.#headers.has('content-length')
    if (!this.#endsByClose) return
    resetUnlessEnded(this.socket)
    // node:http ends the connection in order when the client half-closes it.
    this.socket.prependOnceListener('end', () => this.isOpen && resetSocket(this.socket))
  }

  /**
   * TLS reports a write one event loop iteration later, and node:http ends the response only then. If the
   * write were batched as well, the client's next request would find this one still open.
   */
  protected get isBatched(): boolean {
    return !('encrypted' in this.socket)
  }

  protected writeBuffered(): void {
    if (!this.#isEnded) this.#sendHead()
    else if (!this.#isHalfClosed) this.#sendEnd()
  }

  #sendHead(): void {
    if (this.isOpen && !this.#hasBodyBegun) this.#flushHead()
    else if (this.isOpen) this.#writeFirstChunk()
  }

  #writeFirstChunk(): void {
    if (this.#firstChunk) this.#response.write(this.#firstChunk)
    this.#firstChunk = undefined
  }

  /**
   * Replaces `flushHeaders`, which would encode the head as UTF-8 although each character is a byte (latin1).
   */
  #flushHead(): void {
    // node:http rejects a write to a response without a body, even an empty one.
    if (this.#isBodiless) this.#response.flushHeaders()
    else this.#response.write('', 'latin1')
  }

  write(chunk: Uint8Array, isOwned = false): boolean {
    if (!this.isOpen || this.#isBodiless) return true
    if (this.isFlushScheduled && !this.#hasBodyBegun && !this.#response.chunkedEncoding)
      this.#firstChunk = chunk
    else {
      this.#writeFirstChunk()
      this.#response.write(chunk, isOwned ? freeAfterWrite(chunk) : undefined)
    }
    this.#hasBodyBegun = true
    return !this.#response.writableNeedDrain
  }

  end(trailers: readonly string[] = []): void {
    if (!this.isOpen) return
    if (trailers.length > 0) this.#response.addTrailers(pairsOf(trailers))
    this.#isEnded = true
    if (this.#needsHalfClose()) this.#halfClose(trailers)
    else this.scheduleEnd(this.#hasBodyBegun && !this.#firstChunk && !this.#response.chunkedEncoding)
  }

  /** A small body is written in one string with the head: separate writes cost 50% more. */
  #sendEnd(): void {
    const chunk = this.#firstChunk
    this.#firstChunk = undefined
    if (!chunk) this.#response.end()
    else if (chunk.length <= inlineBodyBytesMax) this.#response.end(latin1(chunk), 'latin1')
    else this.#response.end(chunk)
  }

  abort(): void {
    if (this.#isClosed) return
    if (this.isFlushScheduled && !this.#isEnded) {
      // Send the head first, so that the client can detect that the body is incomplete.
      this.#sendHead()
      this.socket.uncork()
    }
    this.abortSocket(this.#endsByClose ? resetSocket : undefined)
  }

  override reset(): void {
    super.reset()
    // node:http emits no `close` for a response that is queued behind another response.
    this.#close(false)
  }

  /** True if the connection closes after this response while the client still sends. */
  #needsHalfClose(): boolean {
    if (this.isRequestComplete || this.#response.socket !== this.socket) return false
    const connection = this.#headers.get('connection') ?? ''
    return !this.#response.shouldKeepAlive || /(?:^|,)\s*close\s*(?:,|$)/i.test(connection)
  }

  /**
   * Lingering close (RFC 9112, 9.6): node:http would close at once. While the client still sends, that could
   * reset the connection and lose the response.
   */
  #halfClose(trailers: readonly string[]): void {
    this.#isHalfClosed = true
    this.lingersSince = this.context.clock.monotonic()
    if (this.#firstChunk) this.#writeFirstChunk()
    else this.#flushHead()
    if (this.#response.chunkedEncoding) this.socket.write(lastChunk(Headers.from(trailers)), 'latin1')
    // The operating system may not have accepted all of the response yet when a request without a body ends.
    this.#request.once('close', () => this.socket.destroySoon())
    this.#request.resume()
    if (this.socket instanceof SharedBufferSocket && !this.socket.writableNeedDrain) this.socket.dropInput()
    this.socket.end(() => {
      this.#slot.markLingering()
      this.#close(this.socket.writableFinished)
    })
  }

  #close(isComplete: boolean): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.observer.onClose(isComplete)
  }
}

/**
 * Converts all trailers to pairs for a single call, since each call of `addTrailers` replaces the earlier
 * ones.
 */
function pairsOf(raw: readonly string[]): [name: string, value: string][] {
  return Array.from({ length: raw.length / 2 }, (_, i) => [raw[2 * i] as string, raw[2 * i + 1] as string])
}
