// HTTP and HTTPS listeners of one Admin API. A reload replaces the app; ports stay open.
import type { RequestListener, Server, ServerOptions } from 'node:http'
import type { Server as TlsServer } from 'node:https'
import type { Socket } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import type Koa from 'koa'
import type { Clock } from '../../base/clock.ts'
import { http } from '../../base/http/http.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Address } from '../../base/net/address.ts'
import type { Listener } from '../../base/net/listener.ts'
import { bindOptions, listen } from '../../base/os/port.ts'
import type { KeyPair } from '../../plugins/api/plugin.ts'
import type { AccessLog } from '../../proxy/access-log/access-log.ts'
import { trustRule } from '../../proxy/http/client-address.ts'
import { ProxyProtocol } from '../../proxy/inbound/proxy-protocol.ts'
import { createTlsServer, setCertificate, type TlsPolicy } from '../../proxy/inbound/tls-server.ts'
import type { AccessControlOptions } from '../server/access-control.ts'
import { EventStreams } from '../server/event-streams.ts'
import { TokenConnections } from '../server/token-connections.ts'
import { AdminAccessLog } from './admin-access-log.ts'
import { AdminClients, type AdminLimits, adminLimits } from './admin-clients.ts'

/** How long open requests may continue during shutdown. A write takes a few milliseconds. */
const graceMs = 2000

/** Interval at which node:http checks for slow requests. */
const checkEveryMs = 5000

/** An Admin API without its event streams, which survive a reload. */
export interface AdminSetup
  extends Pick<
    AccessControlOptions,
    'tokens' | 'readTokens' | 'requiresToken' | 'users' | 'origins' | 'logger' | 'clock'
  > {
  readonly tlsPolicy: TlsPolicy
  /** The trusted senders of PROXY headers. */
  readonly trustedIps: readonly string[]
  /** A reload does not replace it. Default: requests are not logged. */
  readonly accessLog?: AccessLog | undefined
  readonly createApp: (streams: EventStreams) => Koa
}

/** The access rules of a server that only serves health probes, which need no token. */
export const openToAll = {
  tokens: [],
  readTokens: [],
  requiresToken: false,
  users: undefined,
  origins: [],
} as const satisfies Partial<AdminSetup>

export class AdminServer {
  readonly #servers: Server[] = []
  readonly #tlsServers: TlsServer[] = []
  readonly #proxyProtocols: ProxyProtocol[] = []
  /** All TCP connections. node:http does not track a connection before its TLS handshake is complete. */
  readonly #sockets = new Set<Socket>()
  readonly #limits: AdminLimits
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #streams: EventStreams
  readonly #tokenConnections: TokenConnections
  readonly #clients: AdminClients
  readonly #accessLog: AdminAccessLog | undefined
  #setup: AdminSetup
  #keyPair: KeyPair | undefined
  #app: RequestListener

  /** @param pair  the certificate and key for HTTPS, if any */
  constructor(setup: AdminSetup, pair?: KeyPair, limits: Partial<AdminLimits> = {}) {
    this.#clock = setup.clock
    this.#logger = setup.logger
    this.#streams = new EventStreams(setup)
    this.#tokenConnections = new TokenConnections(setup)
    this.#accessLog = setup.accessLog && new AdminAccessLog(setup.accessLog, setup.clock)
    this.#setup = setup
    this.#app = this.#createApp(setup)
    this.#keyPair = pair
    this.#limits = { ...adminLimits, ...limits }
    this.#clients = new AdminClients(setup.clock, setup.logger, this.#limits, this.#accessLog)
  }

  /**
   * Opens one more port, and returns the bound address. A listener with `ssl` needs a certificate and key.
   */
  start(listener: Listener): Promise<Address> {
    const options = { connectionsCheckingInterval: Math.min(checkEveryMs, this.#limits.headMs / 4) }
    const server = listener.ssl ? this.#createTlsServer(options) : http.createServer(options)
    const handle: RequestListener = (request, response) => {
      this.#tokenConnections.track(request)
      return this.#app(request, response)
    }
    this.#clients.watch(server, listener.ssl ? 'secureConnection' : 'connection', handle)
    if (listener.proxyProtocol) this.#expectProxyHeaders(server)
    server.on('connection', (socket: Socket) => this.#track(socket))
    this.#servers.push(server)
    return listen(server, bindOptions(listener), this.#logger)
  }

  /** Throws what `reload` would throw, and changes nothing. */
  check(setup: AdminSetup): void {
    this.#createApp(setup)
  }

  /** Applies to the next request, and `pair` to the next handshake. */
  reload(setup: AdminSetup, pair?: KeyPair): void {
    this.#app = this.#createApp(setup)
    if (pair) for (const server of this.#tlsServers) setCertificate(server, pair, setup.tlsPolicy)
    this.#keyPair = pair ?? this.#keyPair
    // Streams end, so that their clients have to authenticate again.
    if (!isDeepStrictEqual(accessRules(setup), accessRules(this.#setup))) this.#streams.endAll()
    this.#tokenConnections.reload(setup)
    this.#setup = setup
  }

  async stop(): Promise<void> {
    this.#streams.stop()
    const servers = this.#servers
    const closed = servers.map((server) => new Promise<void>((resolve) => server.close(() => resolve())))
    for (const server of servers) server.closeIdleConnections()
    for (const protocol of this.#proxyProtocols) protocol.stop()
    const forceCloseTimer = this.#clock.after(graceMs, () => {
      for (const socket of this.#sockets) socket.destroy()
    })
    await Promise.all(closed)
    forceCloseTimer.cancel()
    this.#clients.stop()
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
  }

  #expectProxyHeaders(server: Server): void {
    const protocol = new ProxyProtocol(server, {
      isTrusted: (peer) => trustRule(this.#setup.trustedIps)(peer),
      // Without this, access control would mistake the clients of a load balancer on this machine for local
      // clients.
      unknownClient: { host: '0.0.0.0', port: 0 },
      timeoutMs: this.#limits.headMs,
      clock: this.#clock,
      logger: this.#logger,
    })
    this.#proxyProtocols.push(protocol)
  }

  #createTlsServer(options: ServerOptions): TlsServer {
    const server = createTlsServer(
      options,
      { pair: this.#keyPair as KeyPair, policy: this.#setup.tlsPolicy, http2: false },
      this.#clock,
    )
    const logger = this.#logger.scope('tls')
    // Not a warning, since port scans would fill the log.
    server.on('tlsClientError', (error, socket) => {
      socket.destroy()
      logger.debug('TLS handshake failed', { error, client: socket.remoteAddress })
    })
    this.#tlsServers.push(server)
    return server
  }

  #createApp(setup: AdminSetup): RequestListener {
    const app = setup.createApp(this.#streams)
    if (this.#accessLog) app.middleware.unshift(this.#accessLog.middleware)
    return app.callback()
  }
}

function accessRules({ tokens, readTokens, requiresToken, origins }: AdminSetup): unknown {
  return { tokens, readTokens, requiresToken, origins }
}
