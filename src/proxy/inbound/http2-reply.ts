// The reply to an HTTP/2 request: a stream of node:http2.
import { constants, type ServerHttp2Stream } from 'node:http2'
import type { Clock } from '../../base/clock.ts'
import type { RefusalReason } from '../http/errors.ts'
import { headerFlags } from '../http/field-names.ts'
import { Headers } from '../http/headers.ts'
import { http2Fields } from '../http/http2-fields.ts'
import type { GatewayResponse } from '../http/request.ts'
import { isBodilessStatus } from '../http/response-encoding.ts'
import { DataRateMonitor } from './data-rate-monitor.ts'
import { isGrpcResponse, trailersOnlyHeaders } from './grpc-status.ts'
import { canHaveTrailers } from './head.ts'
import type { Http2Body } from './http2-body.ts'
import { noObserver, type Reply, type ReplyObserver } from './inbound.ts'
import type { ClientLimits } from './limits.ts'

export interface Http2Request {
  readonly method: string
  /** Null if the head ended the stream. */
  readonly body: Http2Body | null
  readonly isGrpc: boolean
}

/** Time and bytes for which an early error response is buffered. Most upstreams send it at once. */
const errorBufferMs = 100
const errorBufferBytesMax = 1024 * 1024

/** Longest time that a client continues to send after a response that it read slowly. */
const stopUploadDelayMaxMs = 100

export class Http2Reply implements Reply {
  observer: ReplyObserver = noObserver
  readonly #stream: ServerHttp2Stream
  readonly #request: Http2Request
  readonly #clock: Clock
  /** Called once, after `observer.onClose`. */
  readonly #onClose: () => void
  #state: 'open' | 'headed' | 'ended' | 'closed' = 'open'
  /** The head, which waits for the first chunk of this turn. */
  #head: string[] | undefined
  /** Chunks of an early error response that wait with the head. */
  #buffered: Uint8Array[] | undefined
  #bufferedBytes = 0
  #isBodiless = false
  /** Content-Length of the response. */
  #length: number | undefined
  /** True if trailers can follow the body. */
  #canHaveTrailers = false
  #trailers: readonly string[] = []
  #bytesSent = 0
  readonly #upload = new DataRateMonitor()
  readonly #download = new DataRateMonitor()

  constructor(stream: ServerHttp2Stream, request: Http2Request, clock: Clock, onClose: () => void) {
    this.#stream = stream
    this.#request = request
    this.#clock = clock
    this.#onClose = onClose
    stream.on('drain', () => {
      if (this.isOpen) this.observer.onDrain()
    })
    // `close` comes later: it waits until the received part of the body is read.
    stream.on('aborted', () => this.#close(false))
    stream.on('close', () => this.#close(this.#isComplete))
  }

  get isOpen(): boolean {
    return (this.#state === 'open' || this.#state === 'headed') && !this.#stream.destroyed
  }

  get hasRequestBody(): boolean {
    return this.#request.body !== null
  }

  /** Counts headers before their compression, since node:http2 doesn't report the size afterwards. */
  get bytesSent(): number {
    return this.#bytesSent
  }

  writeInformational(status: number, headers: Headers): void {
    if (this.#state !== 'open' || this.#stream.destroyed || this.#stream.session?.closed) return
    const fields = fieldsOf(headers)
    this.#count(fields)
    this.#stream.additionalHeaders({ ':status': status, ...http2Fields(fields) })
  }

  writeHead(given: number, _reason: string | undefined, headers: Headers): void {
    if (!this.isOpen) return
    const status = given | 0
    if (status < 200 || status > 599) throw new RangeError(`no status of an answer in HTTP/2: ${given}`)
    const { method } = this.#request
    this.#canHaveTrailers = canHaveTrailers(method, status, headers)
    this.#isBodiless = method === 'HEAD' || isBodilessStatus(status)
    const length = headers.get('Content-Length')
    this.#length = length === undefined ? undefined : Number(length)
    this.#head = fieldsOf(headers, this.#canHaveTrailers, [':status', String(status)])
    this.#state = 'headed'
    if (status >= 300 && this.#request.body && !this.#isRequestComplete) this.#bufferError()
    else queueMicrotask(() => this.#sendHead(undefined, this.#isBodiless))
  }

  /**
   * Buffers an early error response. Some clients, such as curl, end their upload as soon as they see its head. nghttp2
   * then resets the stream, since the body is shorter than its length, and unsent data is lost.
   */
  #bufferError(): void {
    this.#buffered = []
    this.#clock.after(errorBufferMs, () => {
      if (this.isOpen) this.#flush()
    })
  }

  /** @param isAll  true if nothing follows */
  #flush(isAll = false): void {
    const chunks = this.#buffered
    this.#buffered = undefined
    if (chunks && chunks.length > 0) this.#write(Buffer.concat(chunks), isAll)
    else this.#sendHead(undefined, isAll || this.#isBodiless)
  }

  write(chunk: Uint8Array): boolean {
    if (!this.isOpen || chunk.length === 0 || this.#isBodiless) return true
    if (!this.#buffered) return this.#write(chunk)
    this.#buffered.push(chunk)
    this.#bufferedBytes += chunk.length
    if (this.#bufferedBytes > errorBufferBytesMax) this.#flush()
    return true
  }

  #write(chunk: Uint8Array, isAll = false): boolean {
    this.#sendHead(chunk, isAll)
    // node:http2 ends the stream for statuses without a body, 205 included. A gRPC status has no body either.
    if (this.#stream.writableEnded) return true
    this.#bytesSent += chunk.length
    return this.#stream.write(chunk)
  }

  end(trailers: readonly string[] = []): void {
    if (!this.isOpen) return
    const fields = Headers.from(trailers)
    if (this.#canHaveTrailers) this.#trailers = fieldsOf(fields)
    this.#flush(this.#trailers.length === 0)
    this.#state = 'ended'
    if (!this.#stream.writableEnded) this.#stream.end()
    if (!this.#stream.readableEnded) this.#request.body?.discard()
    if (this.#request.body) this.#stopUpload(1)
  }

  /**
   * Stops the upload once the whole response is sent (RFC 9113, 8.1): a reset discards unsent data. node:http2 has no
   * event for that, so the stream is checked after 1 ms, then at intervals that double.
   */
  #stopUpload(delayMs: number): void {
    if (this.#stream.closed || this.#stream.destroyed || this.#isRequestComplete) return
    if (this.#stream.state.localClose === 1) this.#stream.close(constants.NGHTTP2_NO_ERROR)
    else this.#clock.after(delayMs, () => this.#stopUpload(Math.min(2 * delayMs, stopUploadDelayMaxMs)))
  }

  upgrade(): undefined {}

  abortRequest(answer: GatewayResponse): void {
    if (this.isOpen) this.observer.onRequestAborted(answer)
    else this.abort()
  }

  abort(): void {
    if (this.#state !== 'closed') this.#stream.close(constants.NGHTTP2_INTERNAL_ERROR)
  }

  reset(): void {
    this.abort()
    // The stream closes only when its RST_STREAM is written, and the client may have stopped reading the connection.
    this.#close(false)
  }

  /** Returns the timeout that the client has exceeded. Called by every sweep. */
  expiredTimeout(now: number, limits: ClientLimits): RefusalReason | undefined {
    const { body } = this.#request
    if (!body?.isAwaited) this.#upload.restart(body?.bytes ?? 0, now)
    else if (this.#upload.isTooSlow(body.bytes, now, limits.upload)) return 'slow-upload'
    const isDownloading = this.#stream.writableLength > 0
    const taken = this.#bytesSent - this.#stream.writableLength
    if (!isDownloading) this.#download.restart(taken, now)
    else if (this.#download.isTooSlow(taken, now, limits.download)) return 'slow-download'
    return undefined
  }

  get #isComplete(): boolean {
    const { rstCode, writableFinished } = this.#stream
    return this.#state === 'ended' && writableFinished && rstCode === constants.NGHTTP2_NO_ERROR
  }

  /** True once the whole request has arrived. */
  get #isRequestComplete(): boolean {
    const { endAfterHeaders, readableEnded, state } = this.#stream
    return endAfterHeaders || readableEnded || state.remoteClose === 1
  }

  /**
   * @param first  first chunk, sent with the head
   * @param isAll  true if nothing follows head and chunk
   */
  #sendHead(first: Uint8Array | undefined, isAll: boolean): void {
    const raw = this.#head
    if (raw === undefined) return
    this.#head = undefined
    if (this.#stream.destroyed || this.#stream.closed) return
    if (this.#request.isGrpc && !isGrpcResponse(raw)) {
      this.#sendGrpcHead(raw, first)
      return
    }
    this.#count(raw)
    // Without `waitForTrailers`, node:http2 ends an aborted stream normally before it resets it, and the client would
    // take the part for the whole.
    const waitForTrailers = !isAll && (this.#length === undefined || this.#length > (first?.length ?? 0))
    if (waitForTrailers) this.#stream.on('wantTrailers', () => this.#sendTrailers())
    this.#stream.respond(raw, isAll && !first ? { endStream: true } : { waitForTrailers })
  }

  #sendGrpcHead([, status, ...fields]: string[], first: Uint8Array | undefined): void {
    const head = trailersOnlyHeaders(Number(status), fields, first)
    this.#isBodiless = true
    this.#count(head)
    this.#stream.respond(head, { endStream: true })
  }

  #sendTrailers(): void {
    if (this.#stream.destroyed || this.#stream.closed) return
    this.#count(this.#trailers)
    this.#stream.sendTrailers(http2Fields(this.#trailers))
  }

  #count(raw: readonly string[]): void {
    for (let i = 0; i < raw.length; i += 2)
      this.#bytesSent += (raw[i] as string).length + (raw[i + 1] as string).length
  }

  #close(isComplete: boolean): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.observer.onClose(isComplete)
    // The stream and its listeners can outlive several garbage collections, and must not keep the request alive.
    this.observer = noObserver
    this.#onClose()
  }
}

/** Adds HTTP/2 fields to `raw` and returns it: lower-case names, without hop-by-hop fields (RFC 9113, 8.2). */
function fieldsOf({ fields }: Headers, withTrailer = false, raw: string[] = []): string[] {
  const dropped = withTrailer ? headerFlags.hop : headerFlags.hop | headerFlags.trailer
  for (const { header, value } of fields) if ((header.flags & dropped) === 0) raw.push(header.lower, value)
  return raw
}
