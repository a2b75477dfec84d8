// The state of a client's HTTP/1.1 connection, with its timeouts. A "head" is a request line with its
// headers. A "sweep" is the periodic timeout check of all connections.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { acceptedBytes } from '../../base/node-internals/accepted-bytes.ts'
import { unreadBytes } from '../../base/node-internals/socket-buffers.ts'
import type { RequestHead } from '../access-log/request-head.ts'
import type { RejectionReason } from '../http/errors.ts'
import type { GatewayResponse } from '../http/request.ts'
import type { Counter } from '../stats/proxy-counters.ts'
import type { ConnectionLimit } from './connection-limit.ts'
import { type ConnectionSlot, type Occupant, SocketOccupant } from './connection-slot.ts'
import { DataRateMonitor } from './data-rate-monitor.ts'
import type { Reply } from './inbound.ts'
import type { ClientLimits } from './limits.ts'
import { UploadMonitor } from './upload-monitor.ts'

export interface ClientReply extends Reply {
  /**
   * The monotonic time at which the response completed while the client was still sending its body (the start
   * of a lingering close). Otherwise Infinity.
   */
  readonly lingersSince: number
  /** True while the gateway waits for the client's body. */
  readonly isUploading: boolean
  /** True once the connection carries another protocol. */
  readonly isUpgraded?: boolean
  /** True once the entire request has arrived. */
  readonly isRequestComplete: boolean
  /** Called if the rest of the request will not arrive, or is invalid. */
  abortRequest(response: GatewayResponse): void
}

/**
 * Extra time beyond the announced `Keep-Alive: timeout`, so that a request sent at the last moment is not
 * lost. node:http adds the same margin.
 */
const idleExtraMs = 1000

export class ClientConnection extends SocketOccupant {
  readonly slot: ConnectionSlot
  state: Extract<Counter, 'reading' | 'writing' | 'waiting'> = 'reading'
  /**
   * The reply to the current request. Requests of one connection run one after the other (RFC 9112, 9.3.2).
   */
  reply: ClientReply | undefined
  /** Pipelined requests that arrived while the current request was running. */
  readonly queue: { readonly request: IncomingMessage; readonly response: ServerResponse }[] = []
  /** Number of requests that arrived after a request was rejected. */
  ignoredRequests = 0
  /** Why a request was rejected. Once this is set, the connection accepts no more requests. */
  rejection: RejectionReason | undefined
  /** The head of the rejected request, as far as it could be parsed, for the access log. */
  rejectedHead: RequestHead | undefined
  /** Set if global plugins may see the rejected request. */
  rejectedHeaders: readonly string[] | undefined
  /** The `Accept` header of the rejected request, if it could be read. */
  rejectedAccept: string | undefined
  /** The first parse error in a head that may be repairable once the head is complete. */
  headError: Error | undefined
  /** True while the fast path (Troop's own parser, instead of node:http) reads the connection. */
  isOnFastPath = false
  readonly #upload = new UploadMonitor()
  readonly #download = new DataRateMonitor()
  /** When the current head began; undefined between heads. */
  #headSince: number | undefined
  /** Bytes read when the last head was complete, or when the connection was opened. */
  #bytesBeforeHead: number
  /**
   * True if the fast path has passed the beginning of a head to node:http, which has not completed it yet.
   */
  #hasPartialHead = false
  /** True until the first sweep that sees the current request. */
  #isNewRequest = false
  /** When a sweep first saw the connection idle. Only used on the fast path. */
  #idleSince: number | undefined
  /** When `linger` was called. */
  #endedSince: number | undefined

  constructor(socket: Socket, now: number, limit: ConnectionLimit) {
    super(socket)
    this.#headSince = now
    this.#bytesBeforeHead = socket.bytesRead
    this.slot = limit.admit(this)
  }

  get activity(): Occupant['activity'] {
    if (this.#isDownloading) return 'reads-response'
    return this.#isSilent ? undefined : 'sends-head'
  }

  get hasUnreadInput(): boolean {
    return unreadBytes(this.socket) > 0
  }

  /** Called when the head of a request is complete. */
  begin(reply: ClientReply): void {
    this.reply = reply
    this.slot.markBusy()
    this.#hasPartialHead = false
    this.#isNewRequest = true
  }

  /** Called between requests: the next bytes will be the start of a head. */
  expectHead(): void {
    this.slot.markIdle()
    this.#headSince = undefined
    this.#idleSince = undefined
    if (!this.isOnFastPath) this.#bytesBeforeHead = this.#hasPartialHead ? -1 : this.socket.bytesRead
  }

  /**
   * Hands the connection over to node:http for good, starting with the head that the fast path has partly
   * read.
   */
  leaveFastPath(): void {
    this.isOnFastPath = false
    this.#hasPartialHead = true
    this.#bytesBeforeHead = -1
  }

  /**
   * Lingering close: keeps reading for a while during and after the last response. An immediate close could
   * reset the connection, and the response would be lost.
   */
  linger(now: number): void {
    this.#endedSince = now
    this.slot.markLingering()
    this.socket.resume()
  }

  /**
   * Returns the timeout that the client has exceeded, or `expired` to close the connection without a
   * response. Called by every sweep.
   */
  expiredTimeout(now: number, limits: ClientLimits): RejectionReason | 'expired' | undefined {
    // A client that still sends after the response gets half the grace period. By default that is 30 s, as in
    // nginx.
    const endedSince = this.#endedSince ?? this.reply?.lingersSince ?? Number.POSITIVE_INFINITY
    if (now - endedSince >= limits.upload.graceMs / 2) return 'expired'
    // Rates are measured from the first sweep on. Most requests finish before that sweep, so they need no
    // measurement.
    const isNew = this.#isNewRequest
    this.#isNewRequest = false
    // The error response for a rejected request waits for the earlier responses, which the client must still
    // read.
    if (this.rejection) return this.#isDownloadTooSlow(now, limits, isNew) ? 'expired' : undefined
    return this.reply || this.#isDownloading
      ? this.#checkBodyRates(now, limits, isNew)
      : this.#checkHeadTimeout(now, limits)
  }

  #checkHeadTimeout(now: number, { headMs, idleMs }: ClientLimits): RejectionReason | 'expired' | undefined {
    const isSilent = this.#isSilent
    if (isSilent && this.state === 'waiting') {
      // node:http has its own timeout for idle connections.
      if (!this.isOnFastPath) return undefined
      this.#idleSince ??= now
      return now - this.#idleSince < idleMs + idleExtraMs ? undefined : 'expired'
    }
    this.#headSince ??= now
    if (now - this.#headSince < headMs) return undefined
    // Silent clients get no response: some only check that the port is open, others keep a connection for
    // later.
    return isSilent ? 'expired' : 'slow-head'
  }

  #checkBodyRates(
    now: number,
    limits: ClientLimits,
    isNew: boolean,
  ): RejectionReason | 'expired' | undefined {
    const progress = {
      isAwaited: !isNew && this.reply?.isUploading === true,
      receivedBytes: this.socket.bytesRead,
      sentBytes: acceptedBytes(this.socket),
      conversationIdleMs: this.reply?.conversationIdleMs,
    }
    if (this.#upload.isTooSlow(progress, now, limits.upload)) return 'slow-upload'
    return this.#isDownloadTooSlow(now, limits, isNew) ? 'slow-download' : undefined
  }

  #isDownloadTooSlow(now: number, { download }: ClientLimits, isNew: boolean): boolean {
    // A WebSocket is alive while its client sends, even if that client has fallen behind in reading.
    const bytes = acceptedBytes(this.socket) + (this.reply?.isUpgraded ? this.socket.bytesRead : 0)
    if (!isNew && this.#isDownloading) return this.#download.isTooSlow(bytes, now, download)
    this.#download.restart(bytes, now)
    return false
  }

  /** True if nothing of the next head has arrived. */
  get #isSilent(): boolean {
    return this.isOnFastPath || this.socket.bytesRead === this.#bytesBeforeHead
  }

  /** True while response data is waiting for the client to read it. With TLS, that can outlast the reply. */
  get #isDownloading(): boolean {
    return this.socket.writableLength > 0
  }
}
