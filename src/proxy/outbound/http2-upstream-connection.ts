// An HTTP/2 connection to an upstream, by node:http2: plain with prior knowledge, or TLS. It carries many exchanges at
// once.
import http2, { type ClientHttp2Session, type ClientHttp2Stream, constants } from 'node:http2'
import net, { type Socket } from 'node:net'
import tls from 'node:tls'
import { FlowWindow, streamWindow } from '../http/flow-window.ts'
import type { ProxyCounters } from '../stats/proxy-counters.ts'
import { type Endpoint, followAttempts, tcpOptions, tlsOptions } from './endpoint.ts'

export interface Http2UpstreamDeps extends Endpoint {
  readonly counters: ProxyCounters
  readonly exactNow: () => number
  /** The open requests of all connections. */
  readonly requests: ReadonlySet<unknown>
}

/** The pool of the connection. */
export interface Http2UpstreamOwner {
  /** The connection is open, or accepts more requests than before. */
  onOpen(connection: Http2UpstreamConnection): void
  /** A request has ended. */
  onRelease(connection: Http2UpstreamConnection): void
  onClose(connection: Http2UpstreamConnection): void
}

/** Data that the exchanges of a connection buffer for the upstream, in MB. Beyond it, no exchange begins. */
const maxSessionMemory = 64

export class Http2UpstreamConnection {
  readonly #owner: Http2UpstreamOwner
  readonly #deps: Http2UpstreamDeps
  readonly #socket: Socket
  readonly #session: ClientHttp2Session
  #window: FlowWindow | undefined
  #state: 'connecting' | 'connected' | 'open' | 'not opened' | 'closed' = 'connecting'
  #error: Error | undefined
  #requests = 0
  /** True while the connection gets no requests until the upstream responds. */
  #isUnconfirmed = false
  /** Requests with a higher id were not processed. */
  #lastStreamId = Number.POSITIVE_INFINITY
  /** The address of the upstream's name that was tried last, as the resolver writes it. Undefined without a name. */
  dialled: string | undefined
  /** Requests so far. */
  requestCount = 0
  /** `requestCount` when the last replacement started. */
  requestCountBefore = 0
  /** When the connection was created, or its last replacement started. */
  since: number
  /** When the last request ended. */
  idleSince: number

  constructor(owner: Http2UpstreamOwner, deps: Http2UpstreamDeps) {
    this.#owner = owner
    this.#deps = deps
    this.since = deps.exactNow()
    this.idleSince = this.since
    const { encrypted, authority } = deps.upstream
    this.#socket = encrypted
      ? tls.connect({ ...tlsOptions(deps), ALPNProtocols: ['h2'] })
      : net.connect(tcpOptions(deps))
    followAttempts(this.#socket, deps, (address) => {
      this.dialled = address
    })
    const initialWindowSize = streamWindow(deps.requests.size)
    this.#session = http2.connect(`${encrypted ? 'https' : 'http'}://${authority}`, {
      createConnection: () => this.#socket,
      settings: { enablePush: false, initialWindowSize },
      maxSessionMemory,
    })
    this.#session.once('connect', () => this.#onConnect(initialWindowSize))
    this.#session.on('remoteSettings', () => this.#onSettings())
    this.#session.on('goaway', (_code, lastStreamId) => {
      this.#lastStreamId = lastStreamId
    })
    this.#session.on('error', (error) => {
      this.#error = error
    })
    this.#session.once('close', () => this.#onClose())
  }

  /** True once the upstream's SETTINGS have arrived. */
  get isOpen(): boolean {
    return this.#state === 'open'
  }

  get isOpening(): boolean {
    return this.#state === 'connecting' || this.#state === 'connected'
  }

  /** True if the connection has closed before the upstream's SETTINGS arrived. */
  get hasFailed(): boolean {
    return this.#state === 'not opened'
  }

  /** True once the handshakes succeeded, even after a close. */
  get isConnected(): boolean {
    return this.#window !== undefined
  }

  get error(): Error {
    return this.#error ?? new Error('the connection was closed')
  }

  get isIdle(): boolean {
    return this.isOpen && this.#requests === 0
  }

  get address(): string | undefined {
    return this.#socket.remoteAddress
  }

  get bytesRead(): number {
    return this.#socket.bytesRead
  }

  get bytesWritten(): number {
    return this.#socket.bytesWritten
  }

  /** Concurrent requests. A limit of 0 counts as 1: that request waits in nghttp2 until the limit rises. */
  get requestsMax(): number {
    return Math.max(1, this.#session.remoteSettings?.maxConcurrentStreams ?? 100)
  }

  get takesRequests(): boolean {
    return this.isOpen && !this.#isUnconfirmed && !this.#session.closed && !this.#session.destroyed
  }

  get hasRoom(): boolean {
    return this.takesRequests && this.#requests < this.requestsMax
  }

  /**
   * @param raw  names and values in turn, pseudo-header fields first
   * @throws {TypeError} for an invalid head
   */
  request(raw: readonly string[], hasBody: boolean): ClientHttp2Stream {
    // Without `waitForTrailers`, node:http2 ends an aborted stream normally before it resets it, and the upstream would
    // take half a body for the whole.
    const stream = this.#session.request(raw, { endStream: !hasBody, waitForTrailers: hasBody })
    const { counters } = this.#deps
    if (this.#requests++ === 0) counters.add('upstreamInUse', 1)
    if (this.requestCount++ > 0) counters.add('upstreamReused', 1)
    this.adjustWindow()
    return stream
  }

  /** Called for each request and by every sweep, since the window of a stream depends on all of them. */
  adjustWindow(): void {
    this.#window?.adjust(this.#deps.requests.size)
  }

  /**
   * True if the upstream did not process a request that has ended, so it can be repeated (RFC 9113, 6.8 and 8.7).
   * @param writtenBefore  `bytesWritten` before the request: the connection may have closed before anything was written
   */
  hasRefused({ id = Number.POSITIVE_INFINITY, rstCode }: ClientHttp2Stream, writtenBefore: number): boolean {
    if (rstCode === constants.NGHTTP2_REFUSED_STREAM || id > this.#lastStreamId) return true
    return this.#session.destroyed && this.bytesWritten === writtenBefore
  }

  /** Ends a request. */
  onRelease(): void {
    this.#requests--
    this.idleSince = this.#deps.exactNow()
    if (this.#requests === 0 && this.isOpen) this.#deps.counters.add('upstreamInUse', -1)
    this.#owner.onRelease(this)
  }

  /**
   * Called after a timeout. If nothing has arrived since `bytesRead` was `bytesBefore`, the upstream gets no more
   * requests until it acknowledges SETTINGS. A PING would be simpler, but gRPC servers close connections with many of
   * them.
   */
  checkAlive(bytesBefore: number): void {
    if (!this.takesRequests || this.bytesRead !== bytesBefore) return
    this.#isUnconfirmed = true
    this.#session.settings({}, (error) => {
      if (error) return
      this.#isUnconfirmed = false
      this.#owner.onOpen(this)
    })
  }

  /** Takes no more requests, and closes after the current ones. */
  retire(): void {
    // An unreachable upstream would never answer the GOAWAY.
    if (this.#isUnconfirmed && this.#requests === 0) this.#session.destroy()
    else this.#session.close()
  }

  destroy(): void {
    this.#session.destroy()
    // The session closes its socket only after the socket has connected, and the upstream has read all data.
    this.#socket.destroy()
  }

  #onConnect(initialWindowSize: number): void {
    // Without ALPN, the upstream would read HTTP/1.1.
    if ('alpnProtocol' in this.#socket && this.#socket.alpnProtocol !== 'h2') {
      this.#session.destroy(new Error('the upstream does not agree to HTTP/2'))
      return
    }
    this.#state = 'connected'
    this.#window = new FlowWindow(this.#session, initialWindowSize)
  }

  #onSettings(): void {
    if (this.#state === 'connected') {
      this.#state = 'open'
      this.#deps.counters.add('upstreamOpened', 1)
      this.#deps.counters.add('upstreamOpen', 1)
    }
    this.#owner.onOpen(this)
  }

  #onClose(): void {
    const { counters } = this.#deps
    if (this.isOpen) {
      counters.add('upstreamOpen', -1)
      if (this.#requests > 0) counters.add('upstreamInUse', -1)
    } else counters.add('upstreamNotOpened', 1)
    this.#state = this.isOpen ? 'closed' : 'not opened'
    this.#owner.onClose(this)
  }
}
