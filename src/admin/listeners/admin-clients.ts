// Limits the Admin API's connections, and disconnects clients that read too slowly. node:http limits the time
// of requests.
import type { IncomingMessage, RequestListener, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Clock, Timer } from '../../base/clock.ts'
import { ConcurrencyLimiter } from '../../base/concurrency-limiter.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { DataRateMonitor, type MinDataRate } from '../../proxy/inbound/data-rate-monitor.ts'
import type { AdminAccessLog } from './admin-access-log.ts'

export interface AdminLimits {
  /** How long clients may keep an idle connection, as advertised in `Keep-Alive`. */
  readonly idleMs: number
  /**
   * Timeouts from the first byte of a request: `headMs` to the end of its headers, and `requestMs` to the end
   * of its body.
   */
  readonly headMs: number
  readonly requestMs: number
  /** Minimum rate at which a client reads a response. */
  readonly download: MinDataRate
  /** The total for all listeners. */
  readonly connectionsMax: number
  /** Concurrent requests; further ones wait unread. Event streams count too. */
  readonly requestsMax: number
}

/**
 * Idle connections stay open for this much longer than advertised. After a stall, timers run before
 * reads, so a connection could be closed with a request that arrived in time.
 */
const idleExtraMs = 30_000

export const adminLimits: AdminLimits = {
  idleMs: 5000,
  headMs: 20_000,
  // Enough for 10 MB, the largest body, at 90 KB per second.
  requestMs: 120_000,
  download: { graceMs: 30_000, bytesPerSecond: 500 },
  // Configuration tools open a connection for each entity, all at once.
  connectionsMax: 4096,
  // Each may buffer a body of 10 MB.
  requestsMax: 256,
}

/** By error code of node:http. */
const statuses: Readonly<Record<string, string>> = {
  ERR_HTTP_REQUEST_TIMEOUT: '408 Request Timeout',
  HPE_CHUNK_EXTENSIONS_OVERFLOW: '413 Payload Too Large',
  HPE_HEADER_OVERFLOW: '431 Request Header Fields Too Large',
}

interface Client {
  readonly dataRate: DataRateMonitor
  readonly closed: Promise<void>
  /** Requests without a complete response. */
  requests: number
  /** True if the connection closes after the current response. */
  ending?: boolean
  latest?: { readonly request: IncomingMessage; readonly response: ServerResponse }
}

export class AdminClients {
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #limits: AdminLimits
  readonly #accessLog: AdminAccessLog | undefined
  readonly #logThrottle: LogThrottle
  readonly #limiter: ConcurrencyLimiter
  /** Ordered from oldest to newest. */
  readonly #clients = new Map<Socket, Client>()
  #sweep: Timer | undefined

  constructor(clock: Clock, logger: Logger, limits: AdminLimits, accessLog?: AdminAccessLog) {
    this.#accessLog = accessLog
    this.#clock = clock
    this.#logger = logger
    this.#limits = limits
    this.#logThrottle = new LogThrottle(clock)
    this.#limiter = new ConcurrencyLimiter(limits.requestsMax)
  }

  /** @param event  emitted for connections that can send requests */
  watch(server: Server, event: 'connection' | 'secureConnection', handle: RequestListener): void {
    server.keepAliveTimeout = this.#limits.idleMs
    server.keepAliveTimeoutBuffer = idleExtraMs
    server.headersTimeout = this.#limits.headMs
    server.requestTimeout = this.#limits.requestMs
    server.on(event, (socket: Socket) => this.#add(socket))
    server.on('clientError', (error: NodeJS.ErrnoException, socket: Socket) =>
      this.#rejectInvalid(error, socket),
    )
    server.on('request', (request, response) => {
      const client = this.#clients.get(request.socket)
      if (!client) return
      client.requests++
      client.latest = { request, response }
      const responded = new Promise<void>((resolve) => response.once('close', resolve))
      void responded.then(() => client.requests--)
      void this.#limiter.run(async () => {
        if (request.socket.destroyed) return
        handle(request, response)
        await Promise.race([responded, client.closed])
      })
    })
  }

  stop(): void {
    this.#sweep?.cancel()
  }

  #add(socket: Socket): void {
    if (this.#clients.size >= this.#limits.connectionsMax) this.#evictFor(socket)
    if (socket.destroyed) return
    const closed = new Promise<void>((resolve) => socket.once('close', resolve))
    this.#clients.set(socket, { dataRate: new DataRateMonitor(), closed, requests: 0 })
    void closed.then(() => this.#clients.delete(socket))
    this.#sweep ??= this.#scheduleCheck()
  }

  /** Closes the oldest idle connection, or else the new one. */
  #evictFor(newcomer: Socket): void {
    const [idle] = [...this.#clients].find(([, { requests }]) => requests === 0) ?? []
    const socket = idle ?? newcomer
    this.#disconnect(socket, 'too many connections')
    this.#clients.delete(socket)
  }

  /**
   * Closes a connection after an invalid request. The response to the previous one is completed first: some
   * clients send an empty last chunk after a request without a body.
   */
  #rejectInvalid(error: NodeJS.ErrnoException, socket: Socket): void {
    const client = this.#clients.get(socket)
    if (client?.ending) return
    const { request, response } = client?.latest ?? {}
    if (client && request?.complete && response && !response.writableFinished) {
      client.ending = true
      response.shouldKeepAlive = false
      response.once('close', () => socket.destroySoon())
      return
    }
    const errorResponse = errorResponseFor(error.code)
    // A request in progress is logged by the access log middleware instead.
    if (socket.writable && !client?.requests) this.#accessLog?.logUnparsable(socket, error, errorResponse)
    if (socket.writable && !response?.headersSent) socket.write(errorResponse)
    socket.destroy()
  }

  #scheduleCheck(): Timer {
    const everyMs = Math.min(5000, this.#limits.download.graceMs / 4)
    return this.#clock.after(everyMs, () => {
      this.#sweep = undefined
      const now = this.#clock.monotonic()
      for (const [socket, { dataRate }] of this.#clients) this.#check(socket, dataRate, now)
      if (this.#clients.size > 0) this.#sweep = this.#scheduleCheck()
    })
  }

  #check(socket: Socket, dataRate: DataRateMonitor, now: number): void {
    const bytesSent = socket.bytesWritten - socket.writableLength
    if (socket.writableLength === 0) dataRate.restart(bytesSent, now)
    else if (dataRate.isTooSlow(bytesSent, now, this.#limits.download))
      this.#disconnect(socket, 'reads its response too slowly')
  }

  #disconnect(socket: Socket, reason: string): void {
    const client = socket.remoteAddress
    this.#logThrottle.log(reason, (keptBack) =>
      this.#logger.warn('Admin API client disconnected', { reason, client, keptBack }),
    )
    socket.destroy()
  }
}

/**
 * Returns the raw response to a request that node:http cannot parse. An invalid URL gets an explanation,
 * because curl sends `-G -d username=café` without encoding it.
 */
function errorResponseFor(code = ''): string {
  const head = `HTTP/1.1 ${statuses[code] ?? '400 Bad Request'}\r\nConnection: close\r\n`
  if (code !== 'HPE_INVALID_URL') return `${head}\r\n`
  const body = '{"message":"The URL is not valid: non-ASCII characters must be percent-encoded"}\n'
  return `${head}Content-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`
}
