// An attempt to send a request to a gRPC server, and the response. Both can stream for any time.
import { type ClientHttp2Stream, constants } from 'node:http2'
import { describeError } from '../../base/errors.ts'
import { UpstreamFailed, type UpstreamFailureReason } from '../http/errors.ts'
import { headerFlags } from '../http/field-names.ts'
import { parsedFields } from '../http/header-field.ts'
import { Headers } from '../http/headers.ts'
import { http2Fields } from '../http/http2-fields.ts'
import { type Attempt, type AttemptOwner, type Repeatable, targetsUnknown } from './attempt.ts'
import { failureReason } from './failure-reason.ts'
import type { Http2UpstreamConnection } from './http2-upstream-connection.ts'
import type { OutboundRequest, ResponseReceiver } from './outbound.ts'
import type { BodySink, RequestBody } from './request-body.ts'

/** The pool of an exchange. */
export interface Http2ConnectionSource {
  /** Calls `onConnection`, now or when a connection has room, or `onConnectError`. */
  acquire(exchange: Http2Exchange): void
  /** True while exchanges wait for the lookup of an expired name, which is brief and does not count as connecting. */
  readonly awaitsLookup: boolean
  /** Ends the wait for a connection. */
  cancel(exchange: Http2Exchange): void
}

/** Shared by all exchanges of an outbound. */
export interface Http2ExchangeContext {
  /** Exchanges that have begun and not ended. */
  readonly open: Set<Http2Exchange>
}

/** Informational heads of a response, as over HTTP/1.1. */
const informationalMax = 100

export class Http2Exchange implements Attempt, BodySink {
  readonly #context: Http2ExchangeContext
  readonly #connections: Http2ConnectionSource
  readonly #owner: AttemptOwner
  readonly #request: OutboundRequest
  readonly #receiver: ResponseReceiver
  readonly #body: RequestBody | undefined
  address: string | undefined
  /** Undefined while the request waits for a connection. */
  #connection: Http2UpstreamConnection | undefined
  #stream: ClientHttp2Stream | undefined
  #informationalCount = 0
  #trailers: readonly string[] = []
  #error: Error | undefined
  #hasHead = false
  #isSettled = false
  #isDraining = false
  /** Time of the first sweep without progress; undefined after progress. */
  #since: number | undefined
  /** Bytes read from the connection at that time, or when the request was sent. */
  #bytesBefore = 0
  /** Bytes written to the connection before the request. */
  #writtenBefore = 0

  constructor(context: Http2ExchangeContext, connections: Http2ConnectionSource, owner: AttemptOwner) {
    this.#context = context
    this.#connections = connections
    this.#owner = owner
    this.#request = owner.request
    this.#receiver = owner.receiver
    this.#body = owner.body
  }

  get bodyBytes(): number {
    return this.#body?.bytes ?? 0
  }

  start(): void {
    this.#context.open.add(this)
    this.#connections.acquire(this)
  }

  onConnection(connection: Http2UpstreamConnection): void {
    const body = this.#body
    this.#since = undefined
    this.#bytesBefore = connection.bytesRead
    this.#writtenBefore = connection.bytesWritten
    if (this.#owner.isTargetOut) {
      // As below.
      queueMicrotask(() => this.#fail('refused', 'the target was removed or found unhealthy', 'all'))
      return
    }
    if (!this.#owner.knowsTargets) {
      queueMicrotask(() => this.#fail('no-target', targetsUnknown))
      return
    }
    try {
      this.#stream = connection.request(headOf(this.#request), body !== undefined)
    } catch (error) {
      // The receiver must not be called before `send` has returned.
      queueMicrotask(() => this.#fail('protocol', `the request cannot be sent: ${describeError(error)}`))
      return
    }
    this.#connection = connection
    this.address = connection.address
    this.#listen(this.#stream)
    if (body) this.#sendBody(this.#stream, body)
  }

  onConnectError({ error, isConnected }: Http2UpstreamConnection): void {
    const reason = failureReason(error, !isConnected, this.#request.upstream.encrypted)
    this.#fail(reason, `the upstream failed: ${describeError(error)}`, 'all', error)
  }

  resume(): void {
    this.#isDraining = false
    this.#since = undefined
    this.#stream?.resume()
  }

  abort(): void {
    const connection = this.#connection
    if (!this.#settle()) return
    this.#stream?.close(constants.NGHTTP2_CANCEL)
    connection?.checkAlive(this.#bytesBefore)
  }

  /** Gives up when nothing has moved for too long. Told seldom, it may be late by that, and is never early. */
  checkTimeouts(now: number): void {
    const { connectMs, readMs } = this.#owner.timeouts
    const connection = this.#connection
    if (this.#isDraining || (!connection && this.#connections.awaitsLookup)) this.#since = undefined
    if (this.#since === undefined) {
      this.#since = now
      this.#bytesBefore = connection?.bytesRead ?? 0
    }
    const waited = now - this.#since
    if (!connection && waited >= connectMs) {
      this.#fail('connect-timeout', `the upstream took no connection within ${connectMs} ms`, 'all')
    } else if (!connection && this.#request.upstream.target?.memory.isGone) {
      this.#fail('refused', 'the target was removed', 'all')
    } else if (connection && waited >= readMs) {
      this.#fail(
        'read-timeout',
        `nothing came from the upstream nor went to it for ${readMs} ms`,
        this.#repeatable,
      )
      connection.checkAlive(this.#bytesBefore)
    }
  }

  #listen(stream: ClientHttp2Stream): void {
    stream.on('headers', (headers, _flags, raw) => {
      const status = Number(headers[':status'])
      if (++this.#informationalCount > informationalMax) {
        this.#fail('protocol', `the upstream sent more than ${informationalMax} informational heads`)
        return
      }
      if (this.#recordProgress() && status !== 100) this.#receiver.onInformational(status, headersOf(raw))
    })
    stream.on('response', (headers, flags, raw) => {
      if (!this.#recordProgress()) return
      this.#hasHead = true
      this.#body?.release()
      this.#owner.onStatus(Number(headers[':status']))
      this.#receiver.onHead(Number(headers[':status']), '', headersOf(raw))
      if ((flags & constants.NGHTTP2_FLAG_END_STREAM) !== 0) this.#end()
    })
    stream.on('data', (chunk: Buffer) => {
      if (!this.#recordProgress() || this.#receiver.onData(chunk)) return
      this.#isDraining = true
      stream.pause()
    })
    stream.on('trailers', (_headers, _flags, ...[raw = []]: [raw?: readonly string[]]) => {
      this.#trailers = raw
    })
    stream.on('end', () => {
      if (!stream.rstCode && this.#hasHead) this.#end()
    })
    stream.on('error', (error) => {
      this.#error = error.cause instanceof Error ? error.cause : error
    })
    stream.once('close', () => this.#onStreamClose(stream))
  }

  #sendBody(stream: ClientHttp2Stream, body: RequestBody): void {
    stream.once('wantTrailers', () => {
      if (!stream.destroyed && !stream.closed) stream.sendTrailers(http2Fields(this.#request.trailers()))
    })
    stream.on('drain', () => {
      if (this.#recordProgress()) body.resume()
    })
    body.sendTo(this, this.#owner.keptBytesMax)
    if (!body.isEnded) body.resume()
  }

  onBodyData(chunk: Buffer | string): void {
    if (this.#recordProgress() && !this.#stream?.write(chunk, 'latin1')) this.#body?.pause()
  }

  onBodyEnd(): void {
    if (this.#recordProgress()) this.#stream?.end()
  }

  /** Records progress. Returns false if the exchange has ended. */
  #recordProgress(): boolean {
    this.#since = undefined
    return !this.#isSettled
  }

  #end(): void {
    const stream = this.#stream
    if (!this.#settle()) return
    // The upstream does not need the rest of the body.
    if (!stream?.writableEnded) stream?.close(constants.NGHTTP2_CANCEL)
    this.#receiver.onEnd(this.#trailers)
  }

  #onStreamClose(stream: ClientHttp2Stream): void {
    if (this.#isSettled) return
    const error = this.#error ?? new Error(`the upstream reset the request with code ${stream.rstCode}`)
    const reason = failureReason(error, false, this.#request.upstream.encrypted)
    this.#fail(reason, `the upstream failed: ${describeError(error)}`, this.#repeatable, error)
  }

  get #repeatable(): Repeatable {
    if (this.#hasHead || this.#informationalCount > 0) return undefined
    return this.#isRefused ? 'all' : 'idempotent'
  }

  /** True if the upstream did not process the request. */
  get #isRefused(): boolean {
    return (
      this.#stream !== undefined && this.#connection?.hasRefused(this.#stream, this.#writtenBefore) === true
    )
  }

  /** @param repeatable  default: no request may be sent again */
  #fail(reason: UpstreamFailureReason, message: string, repeatable?: Repeatable, cause?: Error): void {
    const isHarmless = this.#isRefused
    if (!this.#stop()) return
    this.#stream?.close(constants.NGHTTP2_CANCEL)
    const error = new UpstreamFailed(reason, message, cause)
    this.#owner.onFailure({ error, repeatable, isHarmless })
  }

  /** Ends the request. Returns true for the first call only. */
  #settle(): boolean {
    if (!this.#stop()) return false
    this.#body?.discard()
    return true
  }

  /** Ends the attempt. */
  #stop(): boolean {
    if (this.#isSettled) return false
    this.#isSettled = true
    this.#context.open.delete(this)
    this.#owner.onRelease()
    // The rest of the response is read and discarded.
    this.#stream?.resume()
    const connection = this.#connection
    this.#connection = undefined
    if (connection) connection.onRelease()
    else this.#connections.cancel(this)
    return true
  }
}

/**
 * Pseudo-header fields come first. `te` announces support for trailers, which gRPC servers may require. For a service, it is
 * among the headers if its client sent it.
 */
function headOf({ upstream, method, target, headers }: OutboundRequest): string[] {
  const scheme = upstream.encrypted ? 'https' : 'http'
  let authority = upstream.authority
  const fields: string[] = []
  const dropped = upstream.service ? headerFlags.hop : headerFlags.hop | headerFlags.te
  for (const { header, value } of headers.fields) {
    if ((header.flags & headerFlags.host) !== 0) authority = value
    else if ((header.flags & dropped) === 0) fields.push(header.lower, value)
  }
  const pseudo = [':method', method, ':scheme', scheme, ':authority', authority, ':path', target]
  return [...pseudo, ...fields, ...(upstream.service ? [] : ['te', 'trailers'])]
}

/** nghttp2 has validated the fields (RFC 9113, 8.2.1). */
function headersOf(raw: readonly string[] = []): Headers {
  return new Headers(parsedFields(raw).filter(({ name }) => !name.startsWith(':')))
}
