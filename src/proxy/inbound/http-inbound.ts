// The HTTP listener for clients, plain or TLS. It reads HTTP/1.1 in two ways: the fast path (fast-path.ts)
// serves simple requests, and node:http with its strict parser serves all others. HTTP/2 is handled by
// http2-connections.ts: TLS clients negotiate it with ALPN, and cleartext clients start with its preface. A
// "head" is a request line with its headers.

import { once } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type https from 'node:https'
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { Clock, Timer } from '../../base/clock.ts'
import { codeOf, describeError } from '../../base/errors.ts'
import { http } from '../../base/http/http.ts'
import { hasBody } from '../../base/http/request-body.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { type Address, formatAddress } from '../../base/net/address.ts'
import type { Listener } from '../../base/net/listener.ts'
import { detachFromNodeHttp, NodeHttpParserPath } from '../../base/node-internals/node-http-parser-path.ts'
import { takeConnectionListeners } from '../../base/node-internals/server-listeners.ts'
import { SharedBufferSocket } from '../../base/node-internals/shared-buffer-socket.ts'
import { parentOf } from '../../base/node-internals/tls-socket.ts'
import { bindOptions, listen } from '../../base/os/port.ts'
import { Pressure } from '../../base/threads/memory-pressure.ts'
import { WriteBatch } from '../../base/write-batch.ts'
import type { KeyPair } from '../../plugins/api/plugin.ts'
import type { AccessLog } from '../access-log/access-log.ts'
import { parsedHead, unparsedHead } from '../access-log/request-head.ts'
import { ListenFailed, type RejectionPage, type RejectionReason, rejectionPage } from '../http/errors.ts'
import { Headers } from '../http/headers.ts'
import type { GatewayResponse, IncomingRequest } from '../http/request.ts'
import { encodeResponse } from '../http/response-encoding.ts'
import { clientPreface } from '../http2/frames.ts'
import { ProxyCounters } from '../stats/proxy-counters.ts'
import { ClientConnection, type ClientReply } from './client-connection.ts'
import { ConnectionLimit } from './connection-limit.ts'
import { type ConnectionSlot, SocketOccupant } from './connection-slot.ts'
import { DateLine } from './date-line.ts'
import { FastRequestParser } from './fast-head.ts'
import { FastPath, type FastPathDeps } from './fast-path.ts'
import { HandshakeQueue } from './handshake-queue.ts'
import { headText } from './head.ts'
import { repairHead } from './head-repair.ts'
import { rejectionReasonOf, strictOptions, unparsedAccept, validateHead } from './head-validation.ts'
import { HttpReply } from './http-reply.ts'
import { Http2Connections } from './http2-connections.ts'
import type { Inbound, Reply, RequestHandler } from './inbound.ts'
import { backlog, type ClientLimits, defaultLimits } from './limits.ts'
import { NodeHttpRequest } from './node-http-request.ts'
import { ProxyProtocol } from './proxy-protocol.ts'
import { rejectedRequest } from './rejected-request.ts'
import { RejectionReply } from './rejection-reply.ts'
import type { ReplyContext } from './socket-reply.ts'
import { createTlsServer, setCertificate, type TlsOptions } from './tls-server.ts'
import type { ParserError } from './unencoded-target.ts'
import { UpgradeReply } from './upgrade-reply.ts'

/**
 * At shutdown, the time to flush the final status of interrupted gRPC calls. A TLS socket writes only one
 * buffer at a time.
 */
const grpcStatusFlushMs = 200

export interface HttpInboundOptions {
  readonly handler: RequestHandler
  readonly clock: Clock
  readonly logger: Logger
  /** `troop/<version>`, for responses to invalid requests. */
  readonly product: string | undefined
  /** Returns the response to an invalid request. Default: the response from errors.ts. */
  readonly rejectionPage?: RejectionPage
  /** For the requests that never reach `handler`. */
  readonly accessLog?: AccessLog | undefined
  /** The backing array of `ProxyCounters`. */
  readonly counters: Float64Array
  /** Several threads listen on one port, and the system distributes connections. Default false. */
  readonly reusePort?: boolean
  /** A limit that is left out comes from `defaultLimits`. */
  readonly limits: Partial<ClientLimits>
  /**
   * Shared by the listeners of a worker. Default: `limits.connectionsMax` for this listener alone, without a
   * reserve.
   */
  readonly connectionLimit?: ConnectionLimit
  /** Default: a separate batch for this listener. */
  readonly writes?: WriteBatch
  /** Time that `stop` gives open requests. Default 1,000. */
  readonly graceMs?: number
  /** Undefined for plain connections. */
  readonly tls?: Omit<TlsOptions, 'http2'>
  /**
   * If set, each connection must begin with a PROXY header, which is only trusted if the peer passes
   * `isTrusted`.
   */
  readonly proxyProtocol?: { readonly isTrusted: (peer: string) => boolean }
  /** Accepts HTTP/2. Default true. */
  readonly http2?: boolean
  /**
   * Enables the fast path, which serves simple requests without node:http, at a fraction of the cost. Default
   * true.
   */
  readonly fastLane?: boolean
}

/**
 * The maximum number of pipelined requests queued on a connection. One read of 64 KiB can contain that many.
 */
const queuedMax = 2000
/** The same limit under high memory pressure. Each queued request takes about 2 KB. */
const queuedMaxUnderPressure = 16

/** Largest read, as in node:net. */
const readBytes = 64 * 1024

const slowUploadRemedy =
  'a client that waits for the response in the middle of its body needs request_buffering: false on its route'

export class HttpInbound implements Inbound {
  readonly #options: HttpInboundOptions
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #counters: ProxyCounters
  readonly #server: Server
  readonly #tlsServer: https.Server | undefined
  /** HTTP/1.1 connections, after their TLS handshake. */
  readonly #connections = new Map<Socket, ClientConnection>()
  /** All TCP connections. */
  readonly #sockets = new Set<Socket>()
  /** The slots of TCP connections during their TLS handshake. */
  readonly #handshakes = new WeakMap<Socket, ConnectionSlot>()
  readonly #handshakeQueue: HandshakeQueue
  readonly #connectionLimit: ConnectionLimit
  readonly #logThrottle: LogThrottle
  readonly #limits: ClientLimits
  readonly #refusalPage: RejectionPage
  readonly #replyContext: ReplyContext
  /** Undefined if the fast path is off. */
  readonly #fastPath: FastPathDeps | undefined
  readonly #http2Connections: Http2Connections
  readonly #nodeHttp: NodeHttpParserPath
  #keepsAlive = true
  readonly #proxyProtocol: ProxyProtocol | undefined
  readonly #handler: RequestHandler
  #isDraining = false
  #sweepTimer: Timer | undefined

  constructor(options: HttpInboundOptions) {
    const { tls, http2 = true } = options
    this.#options = options
    this.#handler = options.proxyProtocol
      ? (incoming, reply) => this.#handleWithProxyProtocol(incoming, reply)
      : options.handler
    this.#refusalPage = options.rejectionPage ?? rejectionPage
    this.#clock = options.clock
    this.#logger = options.logger.scope('proxy')
    this.#counters = new ProxyCounters(options.counters)
    this.#logThrottle = new LogThrottle(options.clock)
    this.#limits = { ...defaultLimits, ...options.limits }
    this.#connectionLimit = options.connectionLimit ?? new ConnectionLimit({ ...options, ...this.#limits })
    this.#handshakeQueue = new HandshakeQueue(this.#clock, this.#limits.headMs, this.#connectionLimit.memory)
    this.#replyContext = {
      clock: this.#clock,
      memory: this.#connectionLimit.memory,
      writes: options.writes ?? new WriteBatch(this.#clock),
      date: new DateLine(this.#clock),
      keepAlive: `Keep-Alive: timeout=${Math.floor(this.#limits.idleMs / 1000)}\r\n`,
      keepsAlive: () => this.#keepsAlive && this.#connectionLimit.canKeepAlive,
    }
    const serverOptions = {
      ...strictOptions(this.#limits),
      IncomingMessage: NodeHttpRequest,
      keepAliveTimeout: this.#limits.idleMs,
      noDelay: true,
      shouldUpgradeCallback: (request: IncomingMessage) => this.#mayUpgrade(request),
    }
    this.#tlsServer = tls && createTlsServer(serverOptions, { ...tls, http2 }, this.#clock)
    this.#server = this.#tlsServer ?? http.createServer(serverOptions)
    // By default, node:http silently drops fields after the 2,000th.
    this.#server.maxHeadersCount = 0
    this.#nodeHttp = new NodeHttpParserPath(
      this.#server,
      tls ? 'secureConnection' : 'connection',
      serverOptions.maxHeaderSize as number,
      this.#connectionLimit.memory.check,
    )
    this.#fastPath = options.fastLane === false ? undefined : this.#createFastPath()
    this.#http2Connections = this.#createHttp2Connections()
    if (tls) this.#admitBeforeHandshakes()
    if (tls) this.#server.on('secureConnection', (socket: TLSSocket) => this.#onHandshake(socket))
    else this.#server.on('connection', (socket: Socket) => this.#onPlainConnection(socket))
    this.#server.on('tlsClientError', (error: Error, socket: Socket) => this.#onHandshakeError(error, socket))
    this.#server.on('request', (request, response) => this.#onRequest(request, response))
    this.#server.on('checkContinue', (request, response) => this.#onExpectContinue(request, response))
    this.#server.on('upgrade', (request, socket, head) => this.#onUpgrade(request, socket as Socket, head))
    this.#server.on('checkExpectation', (request, response) => this.#onRequest(request, response))
    this.#server.on('connect', (request, socket) => this.#onConnect(request, socket as Socket))
    this.#server.on('clientError', (error, socket) => this.#onClientError(error, socket as Socket))
    const common = {
      clock: this.#clock,
      logger: this.#logger,
      timeoutMs: this.#limits.headMs,
      connectionLimit: this.#connectionLimit,
    }
    this.#proxyProtocol =
      options.proxyProtocol && new ProxyProtocol(this.#server, { ...options.proxyProtocol, ...common })
    // The listeners above receive a connection only after its PROXY header.
    this.#server.on('connection', () => {
      if (!this.#connectionLimit.isExceeded) this.#replyContext.writes.onAccept()
    })
  }

  async start(address: Listener): Promise<Address> {
    const options = { backlog, ...bindOptions(address), reusePort: this.#options.reusePort ?? false }
    const { port } = await listen(this.#server, options, this.#logger).catch((cause) => {
      throw new ListenFailed(formatAddress(address), cause)
    })
    this.#scheduleSweep()
    return { host: address.host, port }
  }

  /**
   * Replaces the certificate from the next handshake on, if `tls` is set.
   * @throws {Error} for the same reasons as `contextOf`
   */
  present(pair: KeyPair): void {
    if (this.#tlsServer) setCertificate(this.#tlsServer, pair, this.#options.tls?.policy)
  }

  /** Returns the connections that have completed a TLS handshake. */
  tlsSockets(): Socket[] {
    return this.#tlsServer ? [...this.#connections.keys(), ...this.#http2Connections.sockets()] : []
  }

  /** Idle connections stay open, since a request may be in flight on any of them. */
  endKeepAlive(): void {
    this.#keepsAlive = false
    this.#http2Connections.endKeepAlive()
  }

  async drain(): Promise<void> {
    this.#keepsAlive = false
    this.#isDraining = true
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()))
    for (const [socket, { reply }] of this.#connections) if (!reply) closeIdle(socket)
    this.#http2Connections.drain()
    this.#proxyProtocol?.stop()
    this.#handshakeQueue.stop()
    // These connections would be closed right after their handshake, which can take a minute.
    for (const socket of this.#sockets) if (this.#handshakes.has(socket)) socket.destroy()
    await closed
    // The server reports `close` before its last connection does.
    await Promise.all([...this.#connections.keys()].map((socket) => once(socket, 'close')))
    await this.#http2Connections.waitForClose()
    this.#sweepTimer?.cancel()
  }

  async stop(): Promise<void> {
    const { graceMs = 1000 } = this.#options
    const destroySockets = () => {
      for (const socket of this.#sockets) socket.destroy()
    }
    let timer = this.#clock.after(graceMs, () => {
      if (this.#http2Connections.interruptCalls())
        timer = this.#clock.after(grpcStatusFlushMs, destroySockets)
      else destroySockets()
    })
    await this.drain()
    timer.cancel()
  }

  #onAccept(socket: Socket): void {
    this.#counters.add('accepted', 1)
    this.#counters.add('handled', 1)
    this.#addSocket(socket)
  }

  #addSocket(socket: Socket): void {
    this.#counters.add('active', 1)
    this.#counters.add('reading', 1)
    this.#sockets.add(socket)
    this.#connectionLimit.memory.track(socket)
    socket.once('close', () => this.#sockets.delete(socket))
  }

  #onPlainConnection(socket: Socket): void {
    const clientSocket = this.#fastPath ? SharedBufferSocket.over(socket, this.#fastPath.readBuffer) : socket
    this.#onAccept(clientSocket)
    this.#serveConnection(clientSocket)
  }

  #admitBeforeHandshakes(): void {
    const accept = takeConnectionListeners(this.#server)
    this.#server.on('connection', (socket: Socket) => {
      const slot = this.#connectionLimit.admit(new SocketOccupant(socket))
      if (socket.destroyed) return
      this.#handshakes.set(socket, slot)
      socket.once('close', () => slot.release())
      const start = () => {
        slot.markOpening()
        accept(socket)
        this.#onAccept(socket)
      }
      this.#handshakeQueue.add(socket, this.#connectionLimit.isExceeded, start)
    })
  }

  #onHandshake(socket: TLSSocket): void {
    this.#handshakes.get(parentOf(socket))?.release()
    this.#handshakes.delete(parentOf(socket))
    this.#handshakeQueue.remove(parentOf(socket))
    if (socket.alpnProtocol === 'h2' && hasAddress(socket)) {
      this.#handshakeQueue.settle(parentOf(socket))
      this.#http2Connections.add(socket)
    } else this.#serveConnection(socket)
  }

  #serveConnection(socket: Socket): void {
    const connection = new ClientConnection(socket, this.#clock.monotonic(), this.#connectionLimit)
    this.#connections.set(socket, connection)
    socket.once('close', () => {
      this.#connections.delete(socket)
      connection.slot.release()
      this.#counters.add('active', -1)
      this.#counters.add(connection.state, -1)
    })
    if (this.#isDraining || socket.destroyed || !hasAddress(socket)) socket.destroy()
    else if (this.#fastPath) new FastPath(this.#fastPath, connection)
    else this.#nodeHttp.add(socket)
  }

  #createFastPath(): FastPathDeps {
    const clock = this.#clock
    return {
      clock,
      readBuffer: Buffer.allocUnsafeSlow(readBytes),
      parser: new FastRequestParser(this.#limits),
      replies: this.#replyContext,
      serve: (connection, reply, incoming) => {
        this.#counters.add('fast', 1)
        this.#serve(connection, reply, incoming)
      },
      onFinish: (connection) => this.#onReplyComplete(connection),
      onBodyAborted: (connection) =>
        this.#reject(connection, 'syntax', new Error('the client closed the connection within a body')),
      passToNodeHttp: (socket) => this.#nodeHttp.add(socket),
    }
  }

  #createHttp2Connections(): Http2Connections {
    return new Http2Connections({
      clock: this.#clock,
      date: this.#replyContext.date,
      writes: this.#replyContext.writes,
      limits: this.#limits,
      connectionLimit: this.#connectionLimit,
      counters: this.#counters,
      handler: this.#handler,
      product: this.#options.product,
      rejectionPage: this.#refusalPage,
      accessLog: this.#options.accessLog,
      onRejected: (reason, peer, error) => this.#logRejection(reason, peer, error),
    })
  }

  /** Every accepted TLS connection ends up either here or in `#onHandshake`. */
  #onHandshakeError(error: Error, socket: Socket): void {
    const code = codeOf(error) ?? ''
    const peer = socket.remoteAddress
    this.#counters.add('active', -1)
    this.#counters.add('reading', -1)
    this.#counters.add('handshakesFailed', 1)
    // Port checks connect and disconnect.
    const level = code === 'ECONNRESET' ? 'debug' : 'warn'
    this.#logThrottle.log(code, (suppressed) =>
      this.#logger[level]('a TLS handshake failed', {
        reason: describeError(error),
        peer,
        keptBack: suppressed,
      }),
    )
    socket.destroy()
  }

  /**
   * The client waits for 100 Continue, which it gets when its body is read. If nothing reads it, node:http
   * closes the connection after the response, since the next bytes could be the body or another request.
   */
  #onExpectContinue(request: IncomingMessage, response: ServerResponse): void {
    if (hasBody(request))
      request.once('resume', () => {
        if (!response.headersSent && !response.destroyed) response.writeContinue()
      })
    this.#onRequest(request, response)
  }

  #onRequest(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request
    // `Reply` reports an aborted upload. Without a listener, the error would end the process.
    request.on('error', () => {})
    const connection = this.#connections.get(socket)
    // Data after the last request of a connection is ignored (RFC 9112, 9.6).
    if (!connection || !socket.writable) return
    if (connection.rejection) {
      if (connection.ignoredRequests++ > this.#queuedMax) socket.destroy()
      return
    }
    const reason = validateHead(request, this.#limits)
    if (reason) this.#rejectHead(connection, reason, request)
    else if (!connection.reply) this.#begin(connection, request, response)
    else if (connection.queue.push({ request, response }) > this.#queuedMax)
      this.#reject(connection, 'pipelined')
  }

  get #queuedMax(): number {
    const { memory } = this.#connectionLimit
    memory.check()
    return memory.pressure >= Pressure.high ? queuedMaxUnderPressure : queuedMax
  }

  #begin(connection: ClientConnection, request: IncomingMessage, response: ServerResponse): void {
    const reply = new HttpReply(request, response, this.#replyContext, connection.slot)
    const complete = () => {
      this.#nodeHttp.onComplete(connection.socket)
      this.#onReplyComplete(connection)
    }
    response.once('close', () => {
      // The client's body is read to the end: a close before that could lose the response.
      if (!reply.isRequestComplete && !connection.socket.destroyed) {
        reply.lingersSince = this.#clock.monotonic()
        connection.slot.markLingering()
        request.once('close', complete)
      } else complete()
    })
    if (expectsWithEmptyBody(request)) response.writeContinue()
    this.#serve(connection, reply, incomingOf(request, this.#clock.now()))
  }

  #serve(connection: ClientConnection, reply: ClientReply, incoming: IncomingRequest): void {
    if (connection.state === 'reading' && this.#tlsServer && !mayBeLarge(incoming))
      this.#handshakeQueue.settle(parentOf(connection.socket as TLSSocket))
    this.#counters.add('requests', 1)
    this.#setState(connection, 'writing')
    connection.begin(reply)
    this.#handler(incoming, reply)
  }

  #handleWithProxyProtocol(incoming: IncomingRequest, reply: Reply): void {
    const isKnown = this.#proxyProtocol?.hasClientAddress(incoming.connection)
    this.#options.handler(isKnown ? incoming : { ...incoming, hidesClient: true }, reply)
  }

  /**
   * Only WebSocket may upgrade: with another protocol, such as h2c, a client could send requests to the
   * upstream that the gateway doesn't see. Other upgrade requests and invalid handshakes are served as plain
   * requests, which is how a server declines (RFC 9110, 7.8).
   */
  #mayUpgrade({ method, httpVersion, headers, socket }: IncomingMessage): boolean {
    const isBodiless = !(
      'transfer-encoding' in headers ||
      'expect' in headers ||
      Number(headers['content-length']) > 0
    )
    const isWebSocket = headers.upgrade?.toLowerCase() === 'websocket'
    const connection = this.#connections.get(socket)
    const isOnlyRequest = connection && !connection.reply && !connection.rejection
    return method === 'GET' && httpVersion === '1.1' && isBodiless && isWebSocket && isOnlyRequest === true
  }

  #onUpgrade(request: IncomingMessage, socket: Socket, head: Buffer): void {
    const connection = this.#connections.get(socket)
    if (!connection) return
    // node:http no longer handles errors of a connection that may upgrade.
    socket.on('error', () => {})
    const reason = validateHead(request, this.#limits)
    if (reason) {
      this.#rejectHead(connection, reason, request)
      return
    }
    if (head.length > 0) socket.unshift(head)
    const reply = new UpgradeReply(socket, this.#replyContext)
    this.#serve(connection, reply, incomingOf(request, this.#clock.now(), 'websocket'))
  }

  #onConnect(request: IncomingMessage, socket: Socket): void {
    const connection = this.#connections.get(socket)
    socket.on('error', () => {})
    // A CONNECT request cannot be queued behind an earlier request, since node:http has released the
    // connection.
    if (!connection || connection.reply) socket.destroy()
    else this.#rejectHead(connection, validateHead(request, this.#limits) ?? 'method', request)
  }

  #onReplyComplete(connection: ClientConnection): void {
    const { socket, queue, rejection } = connection
    connection.reply = undefined
    if (socket.destroyed) return
    if (this.#tlsServer) this.#handshakeQueue.settle(parentOf(socket as TLSSocket))
    connection.expectHead()
    const next = queue.shift()
    // The rest of an aborted request will not arrive.
    const isNextComplete = !rejection || next?.request.complete
    if (next && isNextComplete && socket.writable) this.#begin(connection, next.request, next.response)
    else if (rejection)
      this.#respondAndClose(connection, this.#refusalPage(rejection, connection.rejectedAccept))
    else {
      this.#setState(connection, 'waiting')
      if (this.#isDraining) socket.destroySoon()
    }
  }

  #setState(connection: ClientConnection, state: ClientConnection['state']): void {
    this.#counters.add(connection.state, -1)
    this.#counters.add(state, 1)
    connection.state = state
  }

  /** Handles requests that node:http rejects. */
  #onClientError(error: Error, socket: Socket): void {
    const connection = this.#connections.get(socket)
    const reason = rejectionReasonOf(connection?.headError ?? error)
    if (!connection || codeOf(error) === 'ECONNRESET') socket.destroy()
    else if (this.#beginsHttp2(connection, error)) this.#switchToHttp2(socket, error as ParserError)
    else if (reason) this.#repairOrReject(connection, reason, error as ParserError)
  }

  /**
   * Repairs the head and passes it to a new parser, if its error is one that nginx tolerates. A request in
   * progress still needs the old parser, so a pipelined request with such an error is rejected.
   */
  #repairOrReject(connection: ClientConnection, reason: RejectionReason, last: ParserError): void {
    const { reply, rejection, socket, headError: first = last } = connection
    const repaired =
      reply || rejection ? undefined : repairHead(first, last, this.#nodeHttp.earlierReads(socket))
    connection.headError = repaired === 'incomplete' ? first : undefined
    if (!repaired) this.#reject(connection, reason, first)
    else if (repaired !== 'incomplete') this.#nodeHttp.restart(socket, repaired)
  }

  /**
   * With prior knowledge (RFC 9113, 3.3), a client sends the preface first. node:http's parser stops after
   * it.
   */
  #beginsHttp2({ state, rejection }: ClientConnection, error: Error): boolean {
    const { tls, http2 = true } = this.#options
    const isFirst = state === 'reading' && !rejection
    return codeOf(error) === 'HPE_PAUSED_H2_UPGRADE' && isFirst && !tls && http2
  }

  #switchToHttp2(socket: Socket, { rawPacket, bytesParsed }: ParserError): void {
    detachFromNodeHttp(socket)
    this.#addSocket(socket)
    this.#http2Connections.add(socket, Buffer.concat([clientPreface, rawPacket.subarray(bytesParsed)]))
  }

  #rejectHead(connection: ClientConnection, reason: RejectionReason, request: IncomingMessage): void {
    connection.rejectedHead ??= parsedHead(request)
    if (reason !== 'version') connection.rejectedHeaders ??= request.rawHeaders
    connection.rejectedAccept ??= request.headers.accept
    this.#reject(connection, reason)
  }

  /**
   * Stops accepting requests on a connection. The client gets the responses to its earlier requests, and then
   * the error response.
   */
  #reject(connection: ClientConnection, reason: RejectionReason, error?: Error): void {
    if (connection.rejection) return
    const { reply, socket } = connection
    // A client that already has its response, such as a 413, need not complete the body.
    if (reply && !reply.isOpen && !reply.isRequestComplete) {
      socket.destroy()
      return
    }
    connection.rejection = reason
    connection.rejectedHead ??= unparsedHead(error)
    // The parser gives up on a head far beyond the limit. During a request, the same reason means that the
    // trailers are too large.
    if (reason === 'large-head' && !reply) connection.rejectedHeaders ??= []
    this.#logRejection(reason, socket.remoteAddress, error)
    connection.rejectedAccept ??= unparsedAccept(error)
    const page = this.#refusalPage(reason, connection.rejectedAccept)
    if (!page) socket.destroy()
    else if (!reply) this.#respondAndClose(connection, page)
    else if (!reply.isRequestComplete) reply.abortRequest(page)
  }

  #logRejection(reason: RejectionReason, peer: string | undefined, error?: Error): void {
    this.#counters.countRejection(reason)
    const remedy = reason === 'slow-upload' ? { remedy: slowUploadRemedy } : undefined
    const fields = { reason, cause: error && describeError(error), peer, ...remedy }
    this.#logThrottle.log(`refused ${reason}`, (suppressed) =>
      this.#logger.warn('a client was refused', { ...fields, keptBack: suppressed }),
    )
  }

  /** Sends an error response outside of any parsed request, and closes the connection. */
  #respondAndClose(connection: ClientConnection, response: GatewayResponse | undefined): void {
    if (!response || !connection.socket.writable) {
      connection.socket.destroy()
      return
    }
    const { rejectedHead = {}, rejectedHeaders: rawHeaders, socket } = connection
    connection.linger(this.#clock.monotonic())
    if (response.isForPlugins && rawHeaders) {
      const context = { socket, bounds: this.#limits, receivedAt: this.#clock.now() }
      const incoming = rejectedRequest({ ...rejectedHead, rawHeaders }, response, context)
      this.#handler(incoming, new RejectionReply(socket, this.#replyContext, incoming.method))
      return
    }
    this.#counters.countResponse(response.status)
    const { headers, body } = encodeResponse(response, this.#options.product)
    this.#options.accessLog?.logRejected(rejectedHead, socket.remoteAddress, response.status, body.length)
    headers.append('Content-Length', String(body.length))
    headers.append('Connection', 'close')
    const text = headText(response.status, undefined, headers) + body.toString('latin1')
    socket.end(text, 'latin1')
  }

  /**
   * Schedules the next sweep, which checks the timeouts of all connections. One timer for all connections
   * costs less than a timer for each.
   */
  #scheduleSweep(): void {
    this.#sweepTimer = this.#clock.after(sweepMs(this.#limits), () => {
      const now = this.#clock.monotonic()
      for (const connection of this.#connections.values()) this.#checkTimeouts(connection, now)
      this.#http2Connections.checkTimeouts(now)
      this.#scheduleSweep()
    })
  }

  #checkTimeouts(connection: ClientConnection, now: number): void {
    const expired = connection.expiredTimeout(now, this.#limits)
    if (expired === 'expired') connection.socket.destroy()
    else if (expired) this.#reject(connection, expired)
  }
}

/**
 * The sweep interval: an eighth of the shortest timeout. A timeout starts at one sweep and ends at another,
 * so it is late by a quarter at most.
 */
function sweepMs({ headMs, idleMs, upload, download }: ClientLimits): number {
  const shortestMs = Math.min(headMs, idleMs, upload.graceMs, download.graceMs)
  return Math.min(5000, Math.max(10, shortestMs / 8))
}

function mayBeLarge({ body, headers }: IncomingRequest): boolean {
  return body !== null && Number(headers.get('content-length') ?? Infinity) > readBytes / 4
}

/** A TLS socket can still hold the end of its last response. */
function closeIdle(socket: Socket): void {
  if (socket.writableLength > 0) socket.destroySoon()
  else socket.destroy()
}

/** An empty body is never read, but without 100 Continue, boto3 can misread the next response. */
function expectsWithEmptyBody({ httpVersion, headers }: IncomingMessage): boolean {
  const expects = httpVersion === '1.1' && headers.expect?.toLowerCase() === '100-continue'
  return expects && headers['content-length'] === '0'
}

function incomingOf(
  request: IncomingMessage,
  receivedAt: number,
  upgrade: IncomingRequest['upgrade'] = null,
): IncomingRequest {
  const { socket } = request
  return {
    method: request.method as string,
    target: request.url as string,
    httpVersion: request.httpVersion,
    // `validateHead` has checked the fields.
    headers: Headers.read(request.rawHeaders),
    body: hasBody(request) ? request : null,
    trailers: () => request.rawTrailers,
    remoteAddress: socket.remoteAddress ?? '',
    localPort: socket.localPort ?? 0,
    encrypted: 'encrypted' in socket,
    connection: socket,
    upgrade,
    receivedAt,
  }
}

/**
 * A connection that its client has reset has no address, but its request can still be read. That request
 * would bypass the routes and plugins that depend on the address. Once `remoteAddress` has been read, the
 * socket caches it.
 */
function hasAddress(socket: Socket): boolean {
  return socket.remoteAddress !== undefined
}
