// The state of a client's HTTP/1.1 connection, with its timeouts.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { acceptedBytes } from '../../base/node-internals/accepted-bytes.ts'
import { unreadBytes } from '../../base/node-internals/socket-buffers.ts'
import type { RequestHead } from '../access-log/request-head.ts'
import type { RefusalReason } from '../http/errors.ts'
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
   * When the response was complete while the client still sent its body, on the monotonic clock; else
   * Infinity.
   */
  readonly lingersSince: number
  /** True while the gateway waits for the client's body. */
  readonly isUploading: boolean
  /** True once the connection carries another protocol. */
  readonly isUpgraded?: boolean
  /** True once the whole request has arrived. */
  readonly isRequestComplete: boolean
  /** The rest of the request will not arrive, or is invalid. */
  abortRequest(answer: GatewayResponse): void
}

/**
 * Extra time beyond the announced `Keep-Alive: timeout`, so that a request sent at the last moment is not
 * lost. node:http adds as much.
 */
const idleExtraMs = 1000

export class ClientConnection extends SocketOccupant {
  readonly slot: ConnectionSlot
  state: Extract<Counter, 'reading' | 'writing' | 'waiting'> = 'reading'
  /**
   * The reply to the current request. Requests of one connection run one after the other (RFC 9112, 9.3.2).
   */
  reply: ClientReply | undefined
  /** Requests that arrived during the current one. */
  readonly queue: { readonly request: IncomingMessage; readonly response: ServerResponse }[] = []
  /** Number of requests that arrived after the refusal. */
  ignored = 0
  /** Set once the connection takes no more requests. */
  refusal: RefusalReason | undefined
  /** The head of the refused request, as far as the access log can tell. */
  refusedHead: RequestHead | undefined
  /** Set if global plugins may see the refused request. */
  refusedHeaders: readonly string[] | undefined
  /** The `Accept` header of the refused request, if it could be read. */
  refusedAccept: string | undefined
  /** The first error in a head that may be mended once it is complete. */
  headFault: Error | undefined
  /** True while the fast lane reads the connection. */
  isFast = false
  readonly #upload = new UploadMonitor()
  readonly #download = new DataRateMonitor()
  /** When the current head began; undefined between heads. */
  #headSince: number | undefined
  /** Bytes read when the last head was complete, or when the connection was opened. */
  #bytesBeforeHead: number
  /**
   * True if the fast lane has passed the beginning of a head to node:http, which has not completed it yet.
   */
  #isHeadBegun = false
  /** True until the first sweep that sees the current request. */
  #isNew = false
  /** When a sweep first saw the connection idle, in the fast lane. */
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

  /** The head of a request is complete. */
  begin(reply: ClientReply): void {
    this.reply = reply
    this.slot.markBusy()
    this.#isHeadBegun = false
    this.#isNew = true
  }

  /** The next bytes begin a head. */
  expectHead(): void {
    this.slot.markIdle()
    this.#headSince = undefined
    this.#idleSince = undefined
    if (!this.isFast) this.#bytesBeforeHead = this.#isHeadBegun ? -1 : this.socket.bytesRead
  }

  /** node:http reads the next head, of which the fast lane has read a part, and all that follow. */
  leaveFastLane(): void {
    this.isFast = false
    this.#isHeadBegun = true
    this.#bytesBeforeHead = -1
  }

  /**
   * Reads on for a while beside the last response. An immediate close could reset the connection, and the
   * response would be lost.
   */
  linger(now: number): void {
    this.#endedSince = now
    this.slot.markLingering()
    this.socket.resume()
  }

  /**
   * Returns the timeout that the client has exceeded; `over` to close the connection without a response.
   * Called by every sweep.
   */
  expiredTimeout(now: number, limits: ClientLimits): RefusalReason | 'expired' | undefined {
    // A client that still sends after the response gets half the grace period. By default that is 30 s, as in
    // nginx.
    const endedSince = this.#endedSince ?? this.reply?.lingersSince ?? Number.POSITIVE_INFINITY
    if (now - endedSince >= limits.upload.graceMs / 2) return 'expired'
    // Rates are measured from the first sweep on. Most requests end before it, and cost nothing.
    const isNew = this.#isNew
    this.#isNew = false
    // A refusal waits for the earlier responses, which the client must still read.
    if (this.refusal) return this.#isDownloadTooSlow(now, limits, isNew) ? 'expired' : undefined
    return this.reply || this.#isDownloading
      ? this.#slowBody(now, limits, isNew)
      : this.#slowHead(now, limits)
  }

  #slowHead(now: number, { headMs, idleMs }: ClientLimits): RefusalReason | 'expired' | undefined {
    const isSilent = this.#isSilent
    if (isSilent && this.state === 'waiting') {
      // node:http has its own timeout for idle connections.
      if (!this.isFast) return undefined
      this.#idleSince ??= now
      return now - this.#idleSince < idleMs + idleExtraMs ? undefined : 'expired'
    }
    this.#headSince ??= now
    if (now - this.#headSince < headMs) return undefined
    // Silent clients get no response: some only check that the port is open, others keep a connection for
    // later.
    return isSilent ? 'expired' : 'slow-head'
  }

  #slowBody(now: number, limits: ClientLimits, isNew: boolean): RefusalReason | 'expired' | undefined {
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
    // A WebSocket is alive while its client sends, even if that client is behind with reading.
    const bytes = acceptedBytes(this.socket) + (this.reply?.isUpgraded ? this.socket.bytesRead : 0)
    if (!isNew && this.#isDownloading) return this.#download.isTooSlow(bytes, now, download)
    this.#download.restart(bytes, now)
    return false
  }

  /** True if nothing of the next head has arrived. */
  get #isSilent(): boolean {
    return this.isFast || this.socket.bytesRead === this.#bytesBeforeHead
  }

  /** True while the client has to read more. With TLS, that can outlast the reply. */
  get #isDownloading(): boolean {
    return this.socket.writableLength > 0
  }
}
