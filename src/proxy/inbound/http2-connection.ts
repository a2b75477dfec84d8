// An HTTP/2 connection of a client, by node:http2, with its requests and timeouts. This file and nghttp2 enforce the
// limits (docs/proxying.md "Limits").
import {
  constants,
  performServerHandshake,
  type ServerHttp2Session,
  type ServerHttp2Stream,
  type ServerSessionOptions,
} from 'node:http2'
import type { Socket } from 'node:net'
import type { Clock, Timer } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { AccessLog } from '../access-log/access-log.ts'
import { clientClosedRequest } from '../access-log/line-formats.ts'
import { http2Head } from '../access-log/request-head.ts'
import type { RefusalPage, RefusalReason } from '../http/errors.ts'
import { FlowWindow, streamWindow } from '../http/flow-window.ts'
import { findValue } from '../http/http2-fields.ts'
import { http2Version, type IncomingRequest } from '../http/request.ts'
import { encodeResponse } from '../http/response-encoding.ts'
import type { Counter, ProxyCounters } from '../stats/proxy-counters.ts'
import type { ConnectionLimit } from './connection-limit.ts'
import { isGrpc } from './grpc-status.ts'
import { Http2Body } from './http2-body.ts'
import { type Http2Head, readHead } from './http2-head.ts'
import { Http2Reply } from './http2-reply.ts'
import type { RequestHandler } from './inbound.ts'
import type { ClientLimits } from './limits.ts'
import type { Place } from './place.ts'

/** Shared by all connections of an inbound. */
export interface Http2Deps {
  readonly clock: Clock
  readonly limits: ClientLimits
  readonly connectionLimit: ConnectionLimit
  readonly counters: ProxyCounters
  readonly handler: RequestHandler
  /** `troop/<version>` */
  readonly product: string | undefined
  readonly refusalPage: RefusalPage
  readonly accessLog?: AccessLog | undefined
  /** Number of open requests of all connections, and of those with a body. */
  readonly open: { requests: number; uploads: number }
  /** False once the next request of a connection is to be its last one. */
  keepsAlive(): boolean
  /** Called for each refused request, timeout and protocol error. */
  onRefused(reason: RefusalReason, peer: string | undefined, error?: Error): void
}

/** Time for a client to close its connection after GOAWAY, or to acknowledge a PING. */
const goawayMs = 1000

/** The highest stream id of HTTP/2. */
const lastStreamMax = 2 ** 31 - 1

export class Http2Connection {
  readonly #deps: Http2Deps
  readonly #socket: Socket
  readonly #session: ServerHttp2Session
  readonly #window: FlowWindow
  readonly #place: Place
  /** Not a Set: its discarded tables would keep finished requests alive until the next full garbage collection. */
  readonly #replies: Http2Reply[] = []
  #state: Extract<Counter, 'reading' | 'writing' | 'waiting'> = 'reading'
  /** True once the client gets GOAWAY, or is about to. */
  #isLeaving = false
  #closeTimer: Timer | undefined
  /** True once the connection is closed. Some of its requests can end later. */
  #isClosed = false
  /** Undefined while there are open requests. */
  #idleSince: number | undefined

  constructor(deps: Http2Deps, socket: Socket) {
    this.#deps = deps
    this.#socket = socket
    this.#idleSince = deps.clock.monotonic()
    // HTTP/2 needs both directions: a client that ends its side has disconnected.
    socket.allowHalfOpen = false
    const window = streamWindow(deps.open.uploads + 1, deps.limits.windowBytesMax)
    this.#session = performServerHandshake(socket, sessionOptions(deps.limits, window))
    this.#window = new FlowWindow(this.#session, window, deps.limits.windowBytesMax)
    // Destroying the session sends GOAWAY, so the client knows that it can repeat a request that was on the way.
    this.#place = deps.connectionLimit.admit({
      peer: socket.remoteAddress,
      close: () => this.#session.destroy(),
    })
    this.#session.on('stream', (stream, _headers, _flags, raw) => {
      this.#onStream(stream, raw)
      // GOAWAY names the last request, so the client knows that it can repeat later ones.
      if (!deps.keepsAlive() && !this.#isLeaving) this.#close()
    })
    this.#session.on('error', (error) => {
      // A client that disconnects did nothing wrong.
      if (codeOf(error) !== 'ECONNRESET') deps.onRefused(reasonOf(error), socket.remoteAddress, error)
    })
    socket.once('close', () => {
      this.#isClosed = true
      this.#place.release()
      this.#closeTimer?.cancel()
      deps.counters.add('active', -1)
      deps.counters.add(this.#state, -1)
    })
  }

  /**
   * Closes the connection gracefully (RFC 9113, 6.8): a first GOAWAY tells the client to send no more requests, and a
   * second one, after the client has answered a PING, names the last. node:http2 ignores requests that cross the first,
   * although the RFC would allow them, so the client learns from the second that it can repeat them.
   * Without open requests, the second is sent at once, since nghttp2 would not read the PING's answer.
   */
  drain(): void {
    if (this.#session.closed || this.#session.destroyed) return
    if (this.#replies.length === 0) {
      this.#close()
      return
    }
    this.#isLeaving = true
    this.#idleSince = this.#deps.clock.monotonic()
    this.#session.goaway(constants.NGHTTP2_NO_ERROR, lastStreamMax)
    this.#session.ping(() => this.#session.close())
    this.#closeTimer = this.#deps.clock.after(goawayMs, () => this.#close())
  }

  /** Called by every sweep. */
  checkTimeouts(now: number): void {
    const { limits, open } = this.#deps
    this.#window.adjust(open.uploads)
    // A refusal can remove its reply from the list.
    for (const reply of [...this.#replies]) {
      const expired = reply.expiredTimeout(now, limits)
      if (expired) this.#refuse(reply, expired)
    }
    if (this.#replies.length > 0) return
    this.#idleSince ??= now
    if (now - this.#idleSince >= this.#idleMs) this.#close()
  }

  /** Takes no more requests. Closes the connection if the client had GOAWAY before and has no open request. */
  #close(): void {
    this.#isLeaving = true
    if (!this.#session.closed && !this.#session.destroyed) {
      this.#session.close()
      this.#closeTimer = this.#deps.clock.after(goawayMs, () => this.#close())
    } else if (this.#replies.length === 0) this.#socket.destroy()
  }

  get #idleMs(): number {
    const { headMs, idleMs } = this.#deps.limits
    if (this.#isLeaving) return goawayMs
    return this.#state === 'reading' ? headMs : idleMs
  }

  #onStream(stream: ServerHttp2Stream, raw: readonly string[]): void {
    const { clock, limits, connectionLimit, counters, handler, open } = this.#deps
    // Without a listener, an error would end the process.
    stream.on('error', ignore)
    // Clients can reset a stream at once.
    if (stream.closed) {
      this.#logUnserved(raw, clientClosedRequest)
      return
    }
    // The fair share sheds requests before this bound, but it does not see the requests without a route.
    if (open.requests >= limits.connectionsMax + connectionLimit.reserve) {
      stream.close(constants.NGHTTP2_REFUSED_STREAM)
      this.#logUnserved(raw, 503)
      return
    }
    open.requests++
    const hasBody = !stream.endAfterHeaders
    if (hasBody) this.#window.adjust(++open.uploads)
    const head = readHead(raw, limits)
    const method = findValue(raw, ':method') as string
    const body = hasBody ? new Http2Body(stream, () => this.#sendContinue(stream, raw)) : null
    const request = { method, body, isGrpc: isGrpc(raw) }
    const reply: Http2Reply = new Http2Reply(stream, request, clock, () => this.#onReplyClose(reply))
    this.#begin(reply)
    if (typeof head === 'string') {
      this.#refuse(reply, head, raw)
      return
    }
    counters.add('requests', 1)
    counters.add('http2', 1)
    handler(this.#incomingOf(head, body), reply)
  }

  #begin(reply: Http2Reply): void {
    this.#replies.push(reply)
    this.#idleSince = undefined
    this.#place.markBusy()
    this.#enter('writing')
  }

  #onReplyClose(reply: Http2Reply): void {
    this.#replies.splice(this.#replies.indexOf(reply), 1)
    this.#deps.open.requests--
    if (reply.hasRequestBody) this.#deps.open.uploads--
    if (this.#replies.length > 0) return
    this.#idleSince = this.#deps.clock.monotonic()
    this.#place.markIdle()
    this.#enter('waiting')
  }

  #incomingOf({ method, target, headers }: Http2Head, body: Http2Body | null): IncomingRequest {
    const { remoteAddress = '', localPort = 0 } = this.#socket
    return {
      method,
      target,
      httpVersion: http2Version,
      headers,
      body,
      trailers: () => body?.trailers ?? [],
      remoteAddress,
      localPort,
      encrypted: 'encrypted' in this.#socket,
      connection: this.#socket,
      upgrade: null,
      receivedAt: this.#deps.clock.now(),
    }
  }

  #sendContinue(stream: ServerHttp2Stream, raw: readonly string[]): void {
    const isExpected = findValue(raw, 'expect') !== undefined
    if (isExpected && !stream.headersSent && !stream.destroyed) stream.additionalHeaders({ ':status': 100 })
  }

  /** @param raw  the head, if that is the reason */
  #refuse(reply: Http2Reply, reason: RefusalReason, raw: readonly string[] = []): void {
    this.#deps.onRefused(reason, this.#socket.remoteAddress)
    const page = this.#deps.refusalPage(reason)
    if (!page) reply.abort()
    else if (reason === 'slow-upload') reply.abortRequest(page)
    else {
      const { headers, body } = encodeResponse(page, this.#deps.product)
      this.#deps.counters.countResponse(page.status)
      this.#logUnserved(raw, page.status, body.length)
      headers.append('content-length', String(body.length))
      reply.writeHead(page.status, undefined, headers)
      reply.write(body)
      reply.end()
    }
  }

  #logUnserved(raw: readonly string[], status: number, bodyBytes = 0): void {
    this.#deps.accessLog?.refused(http2Head(raw), this.#socket.remoteAddress, status, bodyBytes)
  }

  #enter(state: Extract<Counter, 'writing' | 'waiting'>): void {
    if (this.#isClosed) return
    this.#deps.counters.add(this.#state, -1)
    this.#deps.counters.add(state, 1)
    this.#state = state
  }
}

function ignore(): void {}

/** Maps nghttp2's error codes. */
function reasonOf(error: Error): RefusalReason {
  return 'errno' in error && floods.has(error.errno as number) ? 'http2-flood' : 'http2'
}

/**
 * Errors of node:http2 and nghttp2 for too many invalid frames, too many resets, and too many headers or pending
 * frames.
 */
const floods = new Set([-902, -904, -905])

/** Limits beyond those answered with 431: if a client exceeds them, nghttp2 ends its stream or connection. */
function sessionOptions(limits: ClientLimits, initialWindowSize: number): ServerSessionOptions {
  const { headBytesMax, requestLineBytesMax, fieldsMax, streamsMax } = limits
  return {
    // Clients can split a cookie into many fields, which are joined later.
    maxHeaderListPairs: 2 * fieldsMax,
    // Repeated fields are passed on, as in HTTP/1.1: the upstream interprets them.
    strictSingleValueFields: false,
    maxSessionInvalidFrames: 100,
    // In MB. The default suffices for half of what the streams of a connection can buffer in both directions.
    maxSessionMemory: Math.max(10, Math.ceil(streamsMax / 4)),
    settings: {
      maxConcurrentStreams: streamsMax,
      initialWindowSize,
      // HTTP/2 counts 32 extra bytes per field (RFC 9113, 6.5.2).
      maxHeaderListSize: headBytesMax + requestLineBytesMax + 64 * fieldsMax,
    },
  }
}
