// A client's HTTP/2 connection, with its requests and timeouts. The protocol is implemented in ../http2,
// whose DESIGN.md describes the limits.

import type { Socket } from 'node:net'
import type { Clock, Timer } from '../../base/clock.ts'
import { acceptedBytes, deliveredBytes } from '../../base/node-internals/accepted-bytes.ts'
import { SharedBufferSocket } from '../../base/node-internals/shared-buffer-socket.ts'
import { unreadBytes } from '../../base/node-internals/socket-buffers.ts'
import { freeBytes } from '../../base/spare-bytes.ts'
import type { WriteBatch } from '../../base/write-batch.ts'
import { clientClosedRequest } from '../../reports/request-record.ts'
import type { AccessLog } from '../access-log/access-log.ts'
import { http2Head } from '../access-log/request-head.ts'
import { type RejectionPage, type RejectionReason, rejectionPage } from '../http/errors.ts'
import { adjustWindow, streamWindow } from '../http/flow-window.ts'
import { rawOf } from '../http/header-field.ts'
import { http2Version, type IncomingRequest } from '../http/request.ts'
import { encodeResponse } from '../http/response-encoding.ts'
import { type ConnectionError, StreamError } from '../http2/errors.ts'
import { errorCodes } from '../http2/frames.ts'
import type { HeaderSection } from '../http2/header-section.ts'
import type { Session } from '../http2/session.ts'
import { type SessionOwner, SessionSocket, type SessionSocketOptions } from '../http2/session-socket.ts'
import type { Stream } from '../http2/stream.ts'
import type { Counter, ProxyCounters } from '../stats/proxy-counters.ts'
import type { ConnectionLimit } from './connection-limit.ts'
import type { ConnectionSlot, Occupant } from './connection-slot.ts'
import { DataRateMonitor } from './data-rate-monitor.ts'
import type { DateLine } from './date-line.ts'
import { type Http2Head, readHead } from './http2-head.ts'
import { Http2Reply, type Http2ReplyContext, type Http2Request } from './http2-reply.ts'
import type { RequestHandler } from './inbound.ts'
import type { ClientLimits } from './limits.ts'
import { rejectedRequest } from './rejected-request.ts'

/** Shared by all connections of an `HttpInbound`. */
export interface Http2Deps {
  readonly clock: Clock
  readonly date: DateLine
  readonly writes: WriteBatch
  readonly limits: ClientLimits
  readonly connectionLimit: ConnectionLimit
  readonly counters: ProxyCounters
  readonly handler: RequestHandler
  /** `troop/<version>` */
  readonly product: string | undefined
  readonly rejectionPage: RejectionPage
  readonly accessLog?: AccessLog | undefined
  /** The number of open requests on all connections, and how many of them have a body. */
  readonly open: { requests: number; uploads: number }
  /** False once the next request of a connection is to be its last one. */
  keepsAlive(): boolean
  /** Called for each rejected request, timeout and protocol error. */
  onRejected(reason: RejectionReason, peer: string | undefined, error?: Error): void
}

/** Time for a client to close its connection after the last response, or to acknowledge a PING. */
const goawayMs = 1000

/**
 * Time between an early response and the reset that stops its upload. curl 7.88 drops a response if it reads
 * both at once.
 */
const stopUploadMs = 250

/** No request begins while this much output waits. Flow control does not apply to response headers. */
const unsentBytesMax = 1024 * 1024

export class Http2Connection implements SessionOwner, Occupant {
  readonly peer: string | undefined
  readonly #deps: Http2Deps
  readonly #socket: Socket
  readonly #io: SessionSocket
  readonly #session: Session
  readonly #slot: ConnectionSlot
  readonly #replyContext: Http2ReplyContext
  readonly #download = new DataRateMonitor()
  /**
   * Requests that have not begun. They wait until all bytes of a socket read are parsed, since these may also
   * hold a request's body or its reset.
   */
  #waiting: Http2Request[] = []
  /**
   * Not a Set: its discarded internal hash tables would keep finished requests alive until the next full
   * garbage collection.
   */
  readonly #replies: Http2Reply[] = []
  #state: Extract<Counter, 'reading' | 'writing' | 'waiting'> = 'reading'
  #uploadTimer: Timer | undefined
  #drainTimer: Timer | undefined
  #closeTimer: Timer | undefined
  /** True once the connection is closed. Some of its requests can end later. */
  #isClosed = false
  /** When the last request ended, or the connection was opened. */
  #idleSince: number

  /** @param received  bytes that were read from the socket before */
  constructor(deps: Http2Deps, socket: Socket, received?: Buffer) {
    const { clock, date } = deps
    this.peer = socket.remoteAddress
    this.#deps = deps
    this.#socket = socket
    this.#idleSince = clock.monotonic()
    this.#io = new SessionSocket(socket, sessionOptions(deps), this)
    this.#session = this.#io.session
    this.#replyContext = {
      clock,
      date,
      session: this.#session,
      deliveredBytes: () => deliveredBytes(socket),
      onFinish: (reply) => this.#onReplyFinish(reply),
    }
    this.#slot = deps.connectionLimit.admit(this)
    // An error is followed by `close`.
    socket.on('error', () => {})
    socket.once('finish', () => this.#linger(deps.limits.download.graceMs / 2))
    socket.once('close', () => this.#onClose())
    if (received) this.#io.receive(received)
    // Until the socket has a `data` listener, node:http reads directly from the socket's handle.
    socket.on('data', (bytes: Buffer) => {
      this.#io.receive(bytes)
      freeBytes(bytes)
    })
    if (socket instanceof SharedBufferSocket && socket.readableLength === 0) socket.onRead = this.#io.receive
  }

  get activity(): Occupant['activity'] {
    return this.#socket.writableLength > 0 ? 'reads-response' : undefined
  }

  get hasUnreadInput(): boolean {
    return unreadBytes(this.#socket) > 0
  }

  /**
   * Closes the connection to free its slot. After GOAWAY, the client can safely retry a request that was in
   * flight.
   */
  close(): void {
    this.#io.destroy()
  }

  /**
   * Ends the open gRPC calls before the connection is closed, since grpc-js can report a close without a
   * status as INTERNAL. Returns true if there were any.
   */
  interruptCalls(): boolean {
    const calls = this.#replies.filter(({ isGrpc }) => isGrpc)
    for (const call of calls) call.interruptCall('The gateway is stopping')
    this.#session.close()
    return calls.length > 0
  }

  /** Stops accepting requests, except for those that a busy client sends before it receives GOAWAY. */
  drain(): void {
    if (this.#replies.length === 0) this.#session.close()
    else {
      this.#session.announceClose()
      this.#drainTimer ??= this.#deps.clock.after(goawayMs, () => this.#session.close())
    }
  }

  /** Called periodically by the listener's timeout sweep. */
  checkTimeouts(now: number): void {
    const { limits } = this.#deps
    this.#adjustWindow()
    // A rejection can remove its reply from the list.
    for (const reply of [...this.#replies]) {
      const expired = reply.expiredTimeout(now, limits)
      if (expired) this.#reject(reply, expired)
    }
    this.#checkDownload(now)
    const idleMs = this.#state === 'reading' ? limits.headMs : limits.idleMs
    if (this.#replies.length === 0 && now - this.#idleSince >= idleMs) this.#session.close()
  }

  onRequest(stream: Stream, section: HeaderSection): void {
    const { limits, connectionLimit, open } = this.#deps
    // Fair-share load shedding (pipeline/fair-share.ts) applies before this limit, but does not see requests
    // without a route.
    if (open.requests >= limits.connectionsMax + connectionLimit.reserve) {
      stream.reset(new StreamError('refusedStream', 'the worker has too many requests'))
      this.#logUnserved(section, 503)
      return
    }
    const hasBody = !stream.isReceived
    this.#countOpen(1, hasBody)
    if (hasBody) this.#adjustWindow()
    this.#waiting.push({ stream, section, hasBody })
  }

  onEarlyResponse(): void {
    this.#uploadTimer ??= this.#deps.clock.after(stopUploadMs, () => {
      this.#uploadTimer = undefined
      this.#session.stopUploads()
    })
  }

  onGoaway(): void {
    this.#session.close()
  }

  onError(error: ConnectionError): void {
    const isFlood = error.errorCode === errorCodes.enhanceYourCalm
    this.#deps.onRejected(isFlood ? 'http2-flood' : 'http2', this.peer, error)
    this.#linger(0)
  }

  onProgress(): void {
    this.#deps.connectionLimit.memory.check()
    if (this.#waiting.length === 0) return
    const waiting = this.#waiting
    this.#waiting = []
    for (const request of waiting) {
      if (request.stream.isClosed) {
        this.#countOpen(-1, request.hasBody)
        this.#logUnserved(request.section, clientClosedRequest)
      } else if (this.#hasCapacity) this.#serve(request)
      else this.#waiting.push(request)
    }
    if (!this.#deps.keepsAlive() && !this.#drainTimer) this.#session.close()
  }

  /**
   * A cancelled request counts until its work has ended (CVE-2023-44487). A new request beyond the limit
   * waits, and is not rejected.
   */
  get #hasCapacity(): boolean {
    return this.#replies.length < this.#deps.limits.streamsMax && this.#session.unsentBytes < unsentBytesMax
  }

  #serve(request: Http2Request): void {
    const { limits, counters, handler } = this.#deps
    const { stream, section } = request
    const reply = this.#begin(request)
    const head = readHead(section, limits)
    if (typeof head === 'string') {
      this.#reject(reply, head, section)
      return
    }
    counters.add('requests', 1)
    counters.add('http2', 1)
    handler(this.#incomingOf(head, stream, reply), reply)
  }

  #begin(request: Http2Request): Http2Reply {
    const reply = new Http2Reply(this.#replyContext, request)
    if (this.#replies.push(reply) === 1) {
      this.#slot.markBusy()
      this.#setState('writing')
    }
    return reply
  }

  #onReplyFinish(reply: Http2Reply): void {
    // The last reply is moved into the freed index, since the order does not matter.
    this.#replies[this.#replies.indexOf(reply)] = this.#replies.at(-1) as Http2Reply
    this.#replies.pop()
    this.#countOpen(-1, reply.requestBody !== null)
    if (this.#waiting.length > 0) this.#io.flushSoon()
    if (this.#replies.length > 0) return
    this.#idleSince = this.#deps.clock.monotonic()
    this.#slot.markIdle()
    this.#setState('waiting')
  }

  #incomingOf({ method, target, headers }: Http2Head, stream: Stream, reply: Http2Reply): IncomingRequest {
    return {
      method,
      target,
      httpVersion: http2Version,
      headers,
      body: reply.requestBody,
      trailers: () => rawOf(stream.trailers),
      remoteAddress: this.peer ?? '',
      localPort: this.#socket.localPort ?? 0,
      encrypted: 'encrypted' in this.#socket,
      connection: this.#socket,
      upgrade: null,
      receivedAt: this.#deps.clock.now(),
    }
  }

  #countOpen(change: 1 | -1, hasBody: boolean): void {
    this.#deps.open.requests += change
    if (hasBody) this.#deps.open.uploads += change
  }

  #adjustWindow(): void {
    adjustWindow(this.#session, this.#deps.open.uploads, this.#deps.limits.windowBytesMax)
  }

  /**
   * Closes the connection if the client does not read from its socket. Each reply checks its own flow-control
   * window.
   */
  #checkDownload(now: number): void {
    const bytes = acceptedBytes(this.#socket)
    if (this.#socket.writableLength === 0) this.#download.restart(bytes, now)
    else if (this.#download.isTooSlow(bytes, now, this.#deps.limits.download)) {
      this.#deps.onRejected('slow-download', this.peer)
      this.#socket.destroy()
    }
  }

  /** @param section  the request's headers, if they are the reason for the rejection */
  #reject(reply: Http2Reply, reason: RejectionReason, section?: HeaderSection): void {
    this.#deps.onRejected(reason, this.peer)
    const configuredPage = this.#deps.rejectionPage(
      reason,
      section?.fields.find(({ name }) => name === 'accept')?.value,
    )
    // A gRPC status needs the exact HTTP status and the bare message, which the Kong-compatible error format
    // and error templates would change.
    const page =
      configuredPage && reply.isGrpc ? { ...configuredPage, ...rejectionPage(reason) } : configuredPage
    if (!page) reply.abort()
    else if (!section) reply.abortRequest(page)
    else if (page.isForPlugins) {
      const head = { ...http2Head(section), rawHeaders: rawOf(section.fields) }
      const context = { socket: this.#socket, bounds: this.#deps.limits, receivedAt: this.#deps.clock.now() }
      this.#deps.handler(rejectedRequest(head, page, context), reply)
    } else {
      const { headers, body } = encodeResponse(page, this.#deps.product)
      this.#deps.counters.countResponse(page.status)
      this.#logUnserved(section, page.status, body.length)
      headers.append('content-length', String(body.length))
      reply.writeHead(page.status, undefined, headers)
      reply.write(body)
      reply.end()
    }
  }

  #logUnserved(section: HeaderSection, status: number, bodyBytes = 0): void {
    this.#deps.accessLog?.logRejected(http2Head(section), this.peer, status, bodyBytes)
  }

  /**
   * Closes the socket once the client has been silent for a while, or after `leftMs` more. A client sends
   * window updates while it reads the last response. A closed socket would respond to them with a TCP reset,
   * and the rest of the response would be lost.
   */
  #linger(leftMs: number): void {
    if (this.#closeTimer || this.#isClosed) return
    const { bytesRead } = this.#socket
    this.#closeTimer = this.#deps.clock.after(goawayMs, () => {
      this.#closeTimer = undefined
      if (leftMs > 0 && this.#socket.bytesRead > bytesRead) this.#linger(leftMs - goawayMs)
      else this.#socket.destroy()
    })
  }

  #onClose(): void {
    this.#isClosed = true
    this.#slot.release()
    this.#uploadTimer?.cancel()
    this.#drainTimer?.cancel()
    this.#closeTimer?.cancel()
    this.#deps.counters.add('active', -1)
    this.#deps.counters.add(this.#state, -1)
  }

  #setState(state: Extract<Counter, 'writing' | 'waiting'>): void {
    if (this.#isClosed) return
    this.#deps.counters.add(this.#state, -1)
    this.#deps.counters.add(state, 1)
    this.#state = state
  }
}

function sessionOptions({ limits, open, writes, clock }: Http2Deps): SessionSocketOptions {
  const { headBytesMax, requestLineBytesMax, fieldsMax, streamsMax, windowBytesMax } = limits
  return {
    role: 'server',
    streamsMax,
    windowBytes: streamWindow(open.uploads + 1, windowBytesMax),
    // Exceeding these limits resets the stream. They are higher than the limits that cause a 431 response.
    // Clients can split a cookie into many fields, and each field counts 32 extra bytes.
    headers: { fieldsMax: 2 * fieldsMax, bytesMax: headBytesMax + requestLineBytesMax + 64 * fieldsMax },
    writes,
    now: () => clock.monotonic(),
  }
}
