// The listener for clients, plain or TLS. It reads HTTP/1.1 in two ways: the fast lane (fast-lane.ts) serves
// plain requests, and node:http with its strict parser all others. HTTP/2 has http2-connections.ts: TLS
// clients negotiate it, others start with its preface.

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
import { ListenFailed, type RefusalPage, type RefusalReason, refusalPage } from '../http/errors.ts'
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
import { FastLane, type FastLaneDeps } from './fast-lane.ts'
import { HandshakeQueue } from './handshake-queue.ts'
import { headText } from './head.ts'
import { refusalOf, strictOptions, unparsedAccept, validateHead } from './head-validation.ts'
import { HttpReply } from './http-reply.ts'
import { Http2Connections } from './http2-connections.ts'
import type { Inbound, Reply, RequestHandler } from './inbound.ts'
import { backlog, type ClientLimits, defaultLimits } from './limits.ts'
import { NodeHttpRequest } from './node-http-request.ts'
import { mendHead } from './odd-head.ts'
import { ProxyProtocol } from './proxy-protocol.ts'
import { RefusalReply } from './refusal-reply.ts'
import { refusedRequest } from './refused-request.ts'
import type { ReplyContext } from './socket-reply.ts'
import { createTlsServer, setCertificate, type TlsOptions } from './tls-server.ts'
import type { ParserError } from './unencoded-target.ts'
import { UpgradeReply } from './upgrade-reply.ts'

/** A TLS socket writes one buffer at a time, so the statuses of interrupted calls need time to leave. */
const lastStatusMs = 200

export interface HttpInboundOptions {
  readonly handler: RequestHandler
  readonly clock: Clock
  readonly logger: Logger
  /** `troop/<version>`, for responses to invalid requests. */
  readonly product: string | undefined
  /** Returns the response to an invalid request. Default: that of errors.ts. */
  readonly refusalPage?: RefusalPage
  /** For the requests that never reach `handler`. */
  readonly accessLog?: AccessLog | undefined
  /** Memory of ProxyCounters. */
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
  /** Default: a batch of this listener alone. */
  readonly writes?: WriteBatch
  /** Time that `stop` gives open requests. Default 1,000. */
  readonly graceMs?: number
  /** Undefined for plain connections. */
  readonly tls?: Omit<TlsOptions, 'http2'>
  /**
   * If set, each connection must begin with a PROXY header, which is believed from the peers that pass this
   * test.
   */
  readonly proxyProtocol?: { readonly isTrusted: (peer: string) => boolean }
  /** Accepts HTTP/2. Default true. */
  readonly http2?: boolean
  /** Serves plain requests without node:http, at a fraction of the cost. Default true. */
  readonly fastLane?: boolean
}

/** Requests that can wait for the current one on a connection. One read of 64 KiB can contain that many. */
const queuedMax = 2000
/** Each of these requests takes about 2 KB. */
const queuedMaxWhenFull = 16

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
  readonly #refusalPage: RefusalPage
  readonly #replyContext: ReplyContext
  /** Undefined if the fast lane is off. */
  readonly #fastLane: FastLaneDeps | undefined
  readonly #http2Connections: Http2Connections
  readonly #nodeHttp: NodeHttpParserPath
  #keepsAlive = true
  readonly #proxyProtocol: ProxyProtocol | undefined
  readonly #handler: RequestHandler
  #isDraining = false
  #sweep: Timer | undefined

  constructor(options: HttpInboundOptions) {
    const { tls, http2 = true } = options
    this.#options = options
    this.#handler = options.proxyProtocol
      ? (incoming, reply) => this.#handleRelayed(incoming, reply)
      : options.handler
    this.#refusalPage = options.refusalPage ?? refusalPage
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
      keepsAlive: () => this.#keepsAlive && this.#connectionLimit.hasRoomToStay,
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
    this.#fastLane = options.fastLane === false ? undefined : this.#createFastLane()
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
    // The listeners above learn of a connection only after its PROXY header.
    this.#server.on('connection', () => {
      if (!this.#connectionLimit.isExceeded) this.#replyContext.writes.onAccept()
    })
  }

  async start(address: Listener): Promise<Address> {
    const options = { backlog, ...bindOptions(address), reusePort: this.#options.reusePort ?? false }
    const { port } = await listen(this.#server, options, this.#logger).catch((cause) => {
      throw new ListenFailed(formatAddress(address), cause)
    })
    this.#schedule()
    return { host: address.host, port }
  }

  /**
   * Replaces the certificate from the next handshake on, if `tls` is set.
   * @throws {Error} as `contextOf`
   */
  present(pair: KeyPair): void {
    if (this.#tlsServer) setCertificate(this.#tlsServer, pair, this.#options.tls?.policy)
  }

  /** Idle connections stay open, since a request may be on its way on any of them. */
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
    this.#sweep?.cancel()
  }

  async stop(): Promise<void> {
    const { graceMs = 1000 } = this.#options
    const cut = () => {
      for (const socket of this.#sockets) socket.destroy()
    }
    let timer = this.#clock.after(graceMs, () => {
      if (this.#http2Connections.interruptCalls()) timer = this.#clock.after(lastStatusMs, cut)
      else cut()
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
    const own = this.#fastLane ? SharedBufferSocket.over(socket, this.#fastLane.readBuffer) : socket
    this.#onAccept(own)
    this.#serveConnection(own)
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
    else if (this.#fastLane) new FastLane(this.#fastLane, connection)
    else this.#nodeHttp.add(socket)
  }

  #createFastLane(): FastLaneDeps {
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
        this.#refuse(connection, 'syntax', new Error('the client closed the connection within a body')),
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
      refusalPage: this.#refusalPage,
      accessLog: this.#options.accessLog,
      onRefused: (reason, peer, error) => this.#logRefusal(reason, peer, error),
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
    this.#logThrottle.log(code, (keptBack) =>
      this.#logger[level]('a TLS handshake failed', { reason: describeError(error), peer, keptBack }),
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
    if (connection.refusal) {
      if (connection.ignored++ > this.#queuedMax) socket.destroy()
      return
    }
    const reason = validateHead(request, this.#limits)
    if (reason) this.#refuseHead(connection, reason, request)
    else if (!connection.reply) this.#begin(connection, request, response)
    else if (connection.queue.push({ request, response }) > this.#queuedMax)
      this.#refuse(connection, 'pipelined')
  }

  get #queuedMax(): number {
    const { memory } = this.#connectionLimit
    memory.check()
    return memory.pressure >= Pressure.high ? queuedMaxWhenFull : queuedMax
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
    this.#enter(connection, 'writing')
    connection.begin(reply)
    this.#handler(incoming, reply)
  }

  #handleRelayed(incoming: IncomingRequest, reply: Reply): void {
    const isKnown = this.#proxyProtocol?.knowsClient(incoming.connection)
    this.#options.handler(isKnown ? incoming : { ...incoming, hidesClient: true }, reply)
  }

  /**
   * Only WebSocket may upgrade: with another protocol, such as h2c, a client could send its upstream requests
   * that the gateway doesn't see. Other upgrade requests and invalid handshakes are served as plain requests,
   * which is how a server declines (RFC 9110, 7.8).
   */
  #mayUpgrade({ method, httpVersion, headers, socket }: IncomingMessage): boolean {
    const isPlain = !(
      'transfer-encoding' in headers ||
      'expect' in headers ||
      Number(headers['content-length']) > 0
    )
    const isWebSocket = headers.upgrade?.toLowerCase() === 'websocket'
    const connection = this.#connections.get(socket)
    const isAlone = connection && !connection.reply && !connection.refusal
    return method === 'GET' && httpVersion === '1.1' && isPlain && isWebSocket && isAlone === true
  }

  #onUpgrade(request: IncomingMessage, socket: Socket, head: Buffer): void {
    const connection = this.#connections.get(socket)
    if (!connection) return
    // node:http no longer handles errors of a connection that may upgrade.
    socket.on('error', () => {})
    const reason = validateHead(request, this.#limits)
    if (reason) {
      this.#refuseHead(connection, reason, request)
      return
    }
    if (head.length > 0) socket.unshift(head)
    const reply = new UpgradeReply(socket, this.#replyContext)
    this.#serve(connection, reply, incomingOf(request, this.#clock.now(), 'websocket'))
  }

  #onConnect(request: IncomingMessage, socket: Socket): void {
    const connection = this.#connections.get(socket)
    socket.on('error', () => {})
    // It can't wait for an earlier request, since node:http has given up the connection.
    if (!connection || connection.reply) socket.destroy()
    else this.#refuseHead(connection, validateHead(request, this.#limits) ?? 'method', request)
  }

  #onReplyComplete(connection: ClientConnection): void {
    const { socket, queue, refusal } = connection
    connection.reply = undefined
    if (socket.destroyed) return
    if (this.#tlsServer) this.#handshakeQueue.settle(parentOf(socket as TLSSocket))
    connection.expectHead()
    const next = queue.shift()
    // The rest of an aborted request will not arrive.
    const isWhole = !refusal || next?.request.complete
    if (next && isWhole && socket.writable) this.#begin(connection, next.request, next.response)
    else if (refusal) this.#endWith(connection, this.#refusalPage(refusal, connection.refusedAccept))
    else {
      this.#enter(connection, 'waiting')
      if (this.#isDraining) socket.destroySoon()
    }
  }

  #enter(connection: ClientConnection, state: ClientConnection['state']): void {
    this.#counters.add(connection.state, -1)
    this.#counters.add(state, 1)
    connection.state = state
  }

  /** Handles requests that node:http rejects. */
  #onClientError(error: Error, socket: Socket): void {
    const connection = this.#connections.get(socket)
    const reason = refusalOf(connection?.headFault ?? error)
    if (!connection || codeOf(error) === 'ECONNRESET') socket.destroy()
    else if (this.#beginsHttp2(connection, error)) this.#switchToHttp2(socket, error as ParserError)
    else if (reason) this.#mendOrRefuse(connection, reason, error as ParserError)
  }

  /**
   * Gives the head to a new parser, if it has a fault that nginx accepts. An open request still needs the old
   * parser, so a request that is sent ahead of its turn is refused.
   */
  #mendOrRefuse(connection: ClientConnection, reason: RefusalReason, last: ParserError): void {
    const { reply, refusal, socket, headFault: first = last } = connection
    const mended = reply || refusal ? undefined : mendHead(first, last, this.#nodeHttp.earlierReads(socket))
    connection.headFault = mended === 'incomplete' ? first : undefined
    if (!mended) this.#refuse(connection, reason, first)
    else if (mended !== 'incomplete') this.#nodeHttp.restart(socket, mended)
  }

  /**
   * With prior knowledge (RFC 9113, 3.3), a client sends the preface first. node:http's parser stops after
   * it.
   */
  #beginsHttp2({ state, refusal }: ClientConnection, error: Error): boolean {
    const { tls, http2 = true } = this.#options
    const isFirst = state === 'reading' && !refusal
    return codeOf(error) === 'HPE_PAUSED_H2_UPGRADE' && isFirst && !tls && http2
  }

  #switchToHttp2(socket: Socket, { rawPacket, bytesParsed }: ParserError): void {
    detachFromNodeHttp(socket)
    this.#addSocket(socket)
    this.#http2Connections.add(socket, Buffer.concat([clientPreface, rawPacket.subarray(bytesParsed)]))
  }

  #refuseHead(connection: ClientConnection, reason: RefusalReason, request: IncomingMessage): void {
    connection.refusedHead ??= parsedHead(request)
    if (reason !== 'version') connection.refusedHeaders ??= request.rawHeaders
    connection.refusedAccept ??= request.headers.accept
    this.#refuse(connection, reason)
  }

  /** Takes no more requests of a client. It gets the responses to its earlier requests, then the reason. */
  #refuse(connection: ClientConnection, reason: RefusalReason, error?: Error): void {
    if (connection.refusal) return
    const { reply, socket } = connection
    // A client that has its response, such as a 413, need not complete the body.
    if (reply && !reply.isOpen && !reply.isRequestComplete) {
      socket.destroy()
      return
    }
    connection.refusal = reason
    connection.refusedHead ??= unparsedHead(error)
    // The parser gives up on a head far beyond the limit. Within a request, the same reason means trailers.
    if (reason === 'large-head' && !reply) connection.refusedHeaders ??= []
    this.#logRefusal(reason, socket.remoteAddress, error)
    connection.refusedAccept ??= unparsedAccept(error)
    const page = this.#refusalPage(reason, connection.refusedAccept)
    if (!page) socket.destroy()
    else if (!reply) this.#endWith(connection, page)
    else if (!reply.isRequestComplete) reply.abortRequest(page)
  }

  #logRefusal(reason: RefusalReason, peer: string | undefined, error?: Error): void {
    this.#counters.countRefusal(reason)
    const remedy = reason === 'slow-upload' ? { remedy: slowUploadRemedy } : undefined
    const fields = { reason, cause: error && describeError(error), peer, ...remedy }
    this.#logThrottle.log(`refused ${reason}`, (keptBack) =>
      this.#logger.warn('a client was refused', { ...fields, keptBack }),
    )
  }

  /** Sends a response without a request, and closes the connection. */
  #endWith(connection: ClientConnection, answer: GatewayResponse | undefined): void {
    if (!answer || !connection.socket.writable) {
      connection.socket.destroy()
      return
    }
    const { refusedHead = {}, refusedHeaders: rawHeaders, socket } = connection
    connection.linger(this.#clock.monotonic())
    if (answer.isForPlugins && rawHeaders) {
      const context = { socket, bounds: this.#limits, receivedAt: this.#clock.now() }
      const incoming = refusedRequest({ ...refusedHead, rawHeaders }, answer, context)
      this.#handler(incoming, new RefusalReply(socket, this.#replyContext, incoming.method))
      return
    }
    this.#counters.countResponse(answer.status)
    const { headers, body } = encodeResponse(answer, this.#options.product)
    this.#options.accessLog?.refused(refusedHead, socket.remoteAddress, answer.status, body.length)
    headers.append('Content-Length', String(body.length))
    headers.append('Connection', 'close')
    const text = headText(answer.status, undefined, headers) + body.toString('latin1')
    socket.end(text, 'latin1')
  }

  /** One timer for all connections costs less than a timer for each. */
  #schedule(): void {
    this.#sweep = this.#clock.after(sweepMs(this.#limits), () => {
      const now = this.#clock.monotonic()
      for (const connection of this.#connections.values()) this.#checkTimeouts(connection, now)
      this.#http2Connections.checkTimeouts(now)
      this.#schedule()
    })
  }

  #checkTimeouts(connection: ClientConnection, now: number): void {
    const expired = connection.expiredTimeout(now, this.#limits)
    if (expired === 'expired') connection.socket.destroy()
    else if (expired) this.#refuse(connection, expired)
  }
}

/**
 * An eighth of the shortest timeout. A timeout starts at one sweep and ends at another, so it is late by a
 * quarter at most.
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

/** An empty body is never read, but without a 100, boto3 can misread the next response. */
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
 * would get past the routes and plugins that go by the address. A socket keeps an address that it has told
 * once.
 */
function hasAddress(socket: Socket): boolean {
  return socket.remoteAddress !== undefined
}
