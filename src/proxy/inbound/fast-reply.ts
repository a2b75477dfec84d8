// Writes an HTTP/1.1 response directly to the socket, on the fast path that bypasses node:http. It sends the
// same bytes as `HttpReply` sends through node:http.

import type { Socket } from 'node:net'
import { freeAfterWrite } from '../../base/spare-bytes.ts'
import { headerFlags } from '../http/field-names.ts'
import { Headers } from '../http/headers.ts'
import { isBodilessStatus } from '../http/response-encoding.ts'
import type { FastHead } from './fast-head.ts'
import type { FixedLengthBody } from './fixed-length-body.ts'
import {
  canHaveTrailers,
  headText,
  inlineBodyBytesMax,
  lastChunk,
  latin1,
  reasonPhraseOf,
  statusOf,
} from './head.ts'
import type { Reply } from './inbound.ts'
import { type ReplyContext, SocketReply } from './socket-reply.ts'

export class FastReply extends SocketReply implements Reply {
  readonly #method: string
  readonly #body: FixedLengthBody | null
  /** Called once, after `observer.onClose`. */
  readonly #onClose: () => void
  protected state: 'open' | 'headed' | 'ended' | 'half-closed' | 'closed' = 'open'
  /** True if the connection closes after this response. */
  #isLast: boolean
  #hasLength = false
  #isBodiless = false
  /** Output that has not been written yet, as a latin1 string. */
  #pending = ''
  #bytesSent = 0

  constructor(
    socket: Socket,
    context: ReplyContext,
    { method, keepsAlive }: Pick<FastHead, 'method' | 'keepsAlive'>,
    body: FixedLengthBody | null,
    onClose: () => void,
  ) {
    super(socket, context)
    this.#method = method
    this.#body = body
    this.#onClose = onClose
    this.#isLast = !keepsAlive
  }

  get isOpen(): boolean {
    return (this.state === 'open' || this.state === 'headed') && !this.isAborted && !this.socket.destroyed
  }

  get bytesSent(): number {
    return this.#bytesSent
  }

  get isUploading(): boolean {
    return !this.isRequestComplete && this.#body?.readableFlowing === true
  }

  get isRequestComplete(): boolean {
    return this.#body === null || this.#body.isComplete
  }

  get isClosed(): boolean {
    return this.state === 'closed'
  }

  /** True if this side of the connection is closed, and the client's is not yet. */
  get isHalfClosed(): boolean {
    return this.lingersSince < Number.POSITIVE_INFINITY && this.socket.writableEnded
  }

  /** True if data after this request is ignored (RFC 9112, 9.6). */
  get isLast(): boolean {
    return this.#isLast
  }

  writeInformational(status: number, headers: Headers): void {
    if (this.state !== 'open' || this.socket.destroyed || this.socket.writableNeedDrain) return
    this.#writeText(headText(status, undefined, headers))
  }

  writeHead(status: number, reason: string | undefined, headers: Headers): void {
    if (!this.isOpen) return
    this.#pending = this.#headText(status, reason, headers)
    this.state = 'headed'
    // The body may take long. Chunks that arrive in this event loop iteration are sent together with the
    // head.
    this.scheduleFlush()
  }

  write(chunk: Uint8Array, isOwned = false): boolean {
    if (!this.isOpen || chunk.length === 0 || this.#isBodiless) return true
    if (!this.copiesChunk(chunk.length)) return this.#writeLarge(chunk, isOwned)
    this.#pending += this.#frame(chunk)
    if (!this.isFlushScheduled) {
      this.scheduleFlush()
      // Exempt from delayed flushing: the upstream keeps sending during the delay, so delaying its stream
      // would not shorten the event loop iterations.
      this.context.writes.exempt(this)
    }
    return this.#checkBackpressure()
  }

  /**
   * True if `write` copies a chunk of this size into the pending string. It does so for a small chunk that is
   * written together with the head or with chunk framing.
   */
  copiesChunk(bytes: number): boolean {
    return this.#pending.length + bytes <= inlineBodyBytesMax && (this.#pending !== '' || !this.#hasLength)
  }

  end(trailers: readonly string[] = []): void {
    if (!this.isOpen) return
    if (this.#isChunked) this.#pending += lastChunk(Headers.from(trailers))
    this.state = 'ended'
    if (this.#isLast && !this.isRequestComplete) {
      this.#writePending()
      this.#halfClose()
    } else this.scheduleEnd(this.#pending === '')
  }

  protected get isBatched(): boolean {
    return true
  }

  protected writeBuffered(): void {
    if (this.state === 'headed') this.#writePending()
    else if (this.state === 'ended') this.#writeLast()
  }

  #writePending(): void {
    if (this.#pending === '') return
    const text = this.#pending
    this.#pending = ''
    this.#writeText(text)
  }

  /** Writes the pending output, and completes the reply once the operating system has accepted all of it. */
  #writeLast(): void {
    const { socket } = this
    // TLS reports a write one event loop iteration later, possibly after the client's next request. So output
    // counts as sent if the TLS socket's write buffer was empty.
    const isEmptyTlsSocket = 'encrypted' in socket && socket.writableLength === 0
    this.#writePending()
    if (isEmptyTlsSocket || socket.writableLength === 0) this.#complete()
    else
      socket.write('', 'latin1', (error) => {
        if (!error) this.#complete()
      })
  }

  abort(): void {
    if (this.state === 'closed') return
    // Send the head first, so that the client can detect that the body is incomplete.
    this.#writePending()
    this.abortSocket()
  }

  onSocketDrain(): void {
    if (this.isOpen) this.observer.onDrain()
  }

  onSocketClose(): void {
    this.#close(false)
  }

  get #isChunked(): boolean {
    return !this.#isBodiless && !this.#hasLength
  }

  /** Returns false if the writer has to wait for `onDrain`. */
  #checkBackpressure(): boolean {
    const { writableLength, writableNeedDrain } = this.socket
    if (writableLength === 0) return true
    if (writableNeedDrain) return false
    if (writableLength < this.context.memory.chunkBytes) return true
    // The socket's high-water mark was set when more memory was free. It has not been reached, so the socket
    // will not emit `drain`.
    this.afterFlush(() => this.onSocketDrain())
    return false
  }

  /** @param chunk  at most `inlineBodyBytesMax` bytes */
  #frame(chunk: Uint8Array): string {
    const text = latin1(chunk)
    return this.#hasLength ? text : `${chunk.length.toString(16)}\r\n${text}\r\n`
  }

  #writeLarge(chunk: Uint8Array, isOwned: boolean): boolean {
    const socket = this.socket
    const isSingleWrite = this.#hasLength && this.#pending === ''
    if (!isSingleWrite) socket.cork()
    if (this.#isChunked) this.#pending += `${chunk.length.toString(16)}\r\n`
    this.#writePending()
    this.#bytesSent += chunk.length
    socket.write(chunk, isOwned ? freeAfterWrite(chunk) : undefined)
    if (this.#isChunked) this.#writeText('\r\n')
    if (!isSingleWrite) socket.uncork()
    return this.#checkBackpressure()
  }

  #writeText(text: string): void {
    if (this.socket.destroyed) return
    this.#bytesSent += text.length
    this.socket.write(text, 'latin1')
  }

  /**
   * Called once the operating system, or a TLS socket with an empty buffer, has accepted the rest of the
   * response.
   */
  #complete(): void {
    if (this.#isLast) this.socket.destroySoon()
    this.#close(true)
  }

  /**
   * Lingering close (RFC 9112, 9.6): closing while the client still sends could reset the connection and lose
   * the response.
   */
  #halfClose(): void {
    this.state = 'half-closed'
    this.lingersSince = this.context.clock.monotonic()
    this.socket.end(() => this.#close(this.socket.writableFinished))
  }

  #close(isComplete: boolean): void {
    if (this.state === 'closed') return
    this.state = 'closed'
    this.observer.onClose(isComplete)
    this.#onClose()
  }

  #headText(givenStatus: number, reason: string | undefined, headers: Headers): string {
    const status = statusOf(givenStatus)
    const method = this.#method
    const { date, keepAlive, keepsAlive } = this.context
    let sentFlags = 0
    let isLast = false
    let text = `HTTP/1.1 ${status} ${reasonPhraseOf(status, reason)}\r\n`
    for (const field of headers.fields) {
      const { flags } = field
      if ((flags & framingFlags) !== 0) {
        // The reply frames the body itself, and drops trailers that can't be sent.
        if ((flags & headerFlags.transferEncoding) !== 0) continue
        if ((flags & headerFlags.trailer) !== 0 && !canHaveTrailers(method, status, headers)) continue
        if ((flags & headerFlags.connection) !== 0) isLast ||= /(?:^|\W)close(?:$|\W)/i.test(field.value)
      }
      sentFlags |= flags
      text += field.line
    }
    if (this.isRequestAborted || !keepsAlive()) {
      isLast = true
      text += 'Connection: close\r\n'
    }
    if ((sentFlags & headerFlags.date) === 0) text += date.text
    if (isLast) this.#isLast = true
    else if ((sentFlags & headerFlags.connection) === 0) {
      const keepAliveLine = (sentFlags & headerFlags.keepAlive) === 0 ? keepAlive : ''
      text += this.#isLast ? 'Connection: close\r\n' : `Connection: keep-alive\r\n${keepAliveLine}`
    }
    this.#hasLength = (sentFlags & headerFlags.contentLength) !== 0
    this.#isBodiless = method === 'HEAD' || isBodilessStatus(status)
    return `${text}${this.#isChunked ? 'Transfer-Encoding: chunked\r\n' : ''}\r\n`
  }
}

const framingFlags = headerFlags.transferEncoding | headerFlags.trailer | headerFlags.connection
