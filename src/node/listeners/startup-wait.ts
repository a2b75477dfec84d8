// Handles the time in which a starting node waits for Postgres: reports the reason, decides when to give up,
// and responds to health probes on the Admin API ports.
import Koa from 'koa'
import { AdminServer, openToAll } from '../../admin/listeners/admin-server.ts'
import { send } from '../../admin/server/reply.ts'
import { type Health, readyPaths } from '../../admin/server/routes/information.ts'
import { CleanupStack } from '../../base/cleanup-stack.ts'
import { describeError, TroopError } from '../../base/errors.ts'
import { DatastoreUnusable, isBusy, LoginRefused } from '../../datastore/postgres/errors.ts'
import type { KeyPair } from '../../plugins/api/plugin.ts'
import type { Config } from '../../settings/config.ts'
import type { Delay } from '../agent/startup.ts'
import type { SystemServices } from '../host/datastore.ts'
import { withCopyBlocker } from '../host/errors.ts'
import { tlsPolicyOf } from '../host/network-options.ts'
import { adminListeners } from './admin-apis.ts'

export interface StartupWaitOptions {
  readonly config: Config
  /** For HTTPS; undefined without it. */
  readonly pair: KeyPair | undefined
  /** A supervisor runs the node, so it waits without a limit, unless the start is strict. */
  readonly foreground: boolean
  /** The datastore's name in messages. Default: `Postgres`. */
  readonly awaited?: string
  readonly workers: () => Health['workers']
  /** Called once, when the wait begins. */
  readonly onOpen: () => Promise<void>
  readonly report: (line: string) => void
  readonly services: SystemServices
}

/**
 * A user is waiting for a background start to return. This is enough for a Postgres that was started at the
 * same time.
 */
const backgroundLimitMs = 10_000

/**
 * Like a wrong password, these conditions need an operator. So a start that cannot use its local copy fails,
 * and reports why.
 */
const finalConditions: ReadonlySet<string> = new Set(['denied', 'read-only', 'full'])

export class StartupWait {
  readonly #options: StartupWaitOptions
  readonly #servers = new CleanupStack()
  /** When the first attempt of the current wait failed. The steps before it may have taken any time. */
  #sinceMs: number | undefined
  #opened: Promise<void> | undefined
  #reason: string | undefined
  /** The reason for probes. They need no token, so it must not include the Postgres address or user. */
  #publicReason: string | undefined

  constructor(options: StartupWaitOptions) {
    this.#options = options
  }

  /** Undefined unless the node waits. */
  get reason(): string | undefined {
    return this.#reason
  }

  /** Undefined until the node has had to wait. */
  get publicReason(): string | undefined {
    return this.#publicReason
  }

  /**
   * Records a failed attempt to start.
   * @throws the reason, if the node must not wait any longer
   */
  async wait({ error, blocker, isCatchingUp }: Delay): Promise<void> {
    const { config, foreground, services } = this.#options
    const isLimited = !foreground || config.strict_start
    this.#sinceMs ??= services.clock.monotonic()
    const isOver = isLimited && services.clock.monotonic() - this.#sinceMs >= backgroundLimitMs
    const needsOperator = error instanceof DatastoreUnusable && finalConditions.has(error.condition)
    // A control plane sponsors its data planes once it has detected such a condition itself.
    const mayGetSponsor = config.role === 'data_plane' && blocker !== undefined
    const isFinal = error instanceof LoginRefused || (needsOperator && !mayGetSponsor) || config.strict_start
    if (isOver || (isFinal && !isCatchingUp)) throw withCopyBlocker(error, blocker)
    await this.#announce(error, blocker)
  }

  /**
   * Records that Postgres is unreachable or busy during the first load.
   * @throws the reason, if Postgres is unreachable and the start is strict
   */
  async waitForLoad(error: unknown, blocker?: string): Promise<void> {
    if (this.#options.config.strict_start && !isBusy(error)) throw error
    await this.#announce(error, blocker)
  }

  /** Records that a data plane downloads the local copy of its control plane. */
  async waitForTransfer(): Promise<void> {
    this.#reason = "the node is downloading the control plane's local copy"
    this.#publicReason = this.#reason
    this.#opened ??= this.#listen().then(this.#options.onOpen)
    await this.#opened
  }

  /** Reports why the node waits, and answers probes from now on. */
  async #announce(error: unknown, blocker?: string): Promise<void> {
    const { awaited = 'Postgres', onOpen, report, services } = this.#options
    const failure = withCopyBlocker(error, blocker)
    const before = this.#reason
    this.#reason = describeError(failure)
    this.#publicReason = `the node waits for ${awaited}${blocker ? `, since ${blocker}` : ''}`
    if (before === this.#reason) return
    this.#opened ??= this.#listen().then(onOpen)
    await this.#opened
    const hint = failure instanceof TroopError ? failure.hint : undefined
    services.logger.scope('node').warn('waiting for the datastore', { reason: this.#reason, hint })
    report(`Waiting for ${awaited}: ${this.#reason}`)
  }

  /** Probes are answered until `stop`, since the rest of the start takes time. */
  endWait(): void {
    this.#sinceMs = undefined
    this.#reason = undefined
    this.#publicReason = 'the node starts'
  }

  /** Frees the ports. */
  stop(): Promise<void> {
    return this.#servers.release()
  }

  async #listen(): Promise<void> {
    const { config, pair, services } = this.#options
    const logger = services.logger.scope('admin')
    const setup = {
      ...openToAll,
      trustedIps: config.trusted_ips,
      logger,
      clock: services.clock,
      tlsPolicy: tlsPolicyOf(config),
      createApp: () => this.#createApp(),
    }
    for (const address of adminListeners(config)) {
      const server = this.#servers.use('probes', new AdminServer(setup, pair))
      // The Admin APIs decide later whether a port in use prevents startup.
      await server.start(address).catch((error) => {
        logger.debug('probes are not answered', { address, error })
      })
    }
  }

  #createApp(): Koa {
    return new Koa().use((ctx) => {
      const readiness = { ready: false, reason: this.#publicReason ?? '' }
      const state = { workers: this.#options.workers(), datastore: { reachable: false }, position: null }
      // The connection must not outlive this server.
      ctx.set('Connection', 'close')
      if (ctx.path === '/health') send(ctx, 200, { ...readiness, ...state })
      else send(ctx, 503, readyPaths.includes(ctx.path) ? readiness : { message: readiness.reason })
    })
  }
}
