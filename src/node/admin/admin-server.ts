// HTTP and HTTPS listeners of one Admin API. A reload replaces the app; ports stay open.
import type { RequestListener, Server } from 'node:http'
import type { Server as TlsServer } from 'node:https'
import { isDeepStrictEqual } from 'node:util'
import type Koa from 'koa'
import { EventStreams } from '../../admin/server/event-streams.ts'
import type { GuardOptions } from '../../admin/server/guard.ts'
import type { Address } from '../../base/address.ts'
import type { Clock } from '../../base/clock.ts'
import { http } from '../../base/http.ts'
import type { Logger } from '../../base/logger.ts'
import { listen } from '../../base/os/port.ts'
import type { KeyPair } from '../../plugin-api/plugin.ts'
import { createTlsServer, setCertificate } from '../../proxy/inbound/tls-server.ts'
import { AdminClients, type AdminLimits, adminLimits } from './admin-clients.ts'

/** Grace period of open requests at a stop. A write takes a few milliseconds. */
const graceMs = 2000

/** Interval at which node:http checks for slow requests. */
const checkEveryMs = 5000

/** An Admin API without its event streams, which survive a reload. */
export interface AdminSetup extends Pick<GuardOptions, 'tokens' | 'origins' | 'logger'> {
  readonly clock: Clock
  readonly createApp: (streams: EventStreams) => Koa
}

export class AdminServer {
  readonly #server: Server
  readonly #tlsServer: TlsServer | undefined
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #streams: EventStreams
  readonly #clients: AdminClients
  #setup: AdminSetup
  #app: RequestListener

  /** @param pair  for HTTPS; undefined without it */
  constructor(setup: AdminSetup, pair?: KeyPair, limits: Partial<AdminLimits> = {}) {
    this.#clock = setup.clock
    this.#logger = setup.logger
    this.#streams = new EventStreams(setup)
    this.#setup = setup
    this.#app = this.#createApp(setup)
    const handle: RequestListener = (request, response) => this.#app(request, response)
    const bounds = { ...adminLimits, ...limits }
    const common = { connectionsCheckingInterval: Math.min(checkEveryMs, bounds.headMs / 4) }
    this.#clients = new AdminClients(setup.clock, setup.logger, bounds)
    this.#server = http.createServer(common)
    this.#clients.watch(this.#server, 'connection', handle)
    if (!pair) return
    this.#tlsServer = createTlsServer(common, { pair, http2: false }, setup.clock)
    this.#clients.watch(this.#tlsServer, 'secureConnection', handle)
    const logger = setup.logger.scope('tls')
    // Not a warning, since port scans would fill the log.
    this.#tlsServer.on('tlsClientError', (error, socket) => {
      socket.destroy()
      logger.debug('TLS handshake failed', { error, client: socket.remoteAddress })
    })
  }

  /** Listens for HTTP, and returns the bound address. */
  start(address: Address): Promise<Address> {
    return listen(this.#server, address, this.#logger)
  }

  /** Like `start`, for HTTPS. Needs a pair. */
  startTls(address: Address): Promise<Address> {
    return listen(this.#tlsServer as TlsServer, address, this.#logger)
  }

  /** Throws what `reload` would throw, and changes nothing. */
  check(setup: AdminSetup): void {
    this.#createApp(setup)
  }

  /** Applies to the next request, and `pair` to the next handshake. */
  reload(setup: AdminSetup, pair?: KeyPair): void {
    this.#app = this.#createApp(setup)
    if (this.#tlsServer && pair) setCertificate(this.#tlsServer, pair)
    // Streams end, so that their clients have to authenticate again.
    if (!isDeepStrictEqual(accessRules(setup), accessRules(this.#setup))) this.#streams.endAll()
    this.#setup = setup
  }

  async stop(): Promise<void> {
    this.#streams.stop()
    const servers = [this.#server, this.#tlsServer].filter((server) => server !== undefined)
    const closed = servers.map((server) => new Promise<void>((resolve) => server.close(() => resolve())))
    for (const server of servers) server.closeIdleConnections()
    const cut = this.#clock.after(graceMs, () => {
      for (const server of servers) server.closeAllConnections()
    })
    await Promise.all(closed)
    cut.cancel()
    this.#clients.stop()
  }

  #createApp(setup: AdminSetup): RequestListener {
    return setup.createApp(this.#streams).callback()
  }
}

function accessRules({ tokens, origins }: AdminSetup): unknown {
  return { tokens, origins }
}
