// Keeps the mTLS certificates of links between control planes and data planes up to date while the node runs,
// so that a rotation needs no reload.
import { isDeepStrictEqual } from 'node:util'
import type { Clock } from '../../base/clock.ts'
import { describeError } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { every, type Loop } from '../../base/loop.ts'
import type { Trust } from '../../hybrid/tls/trust.ts'
import type { RowProblem } from '../../reports/row-problem.ts'
import type { Config } from '../../settings/config.ts'
import {
  type LinkSources,
  type LinkTrust,
  linkWarnings,
  parseLinkSources,
  readLinkSources,
} from './link-trust.ts'

export interface LinkCertificatesDeps {
  readonly config: () => Config
  readonly clock: Clock
  readonly logger: Logger
}

/** The server of a control plane, or the dialer of a data plane. */
export interface LinkEndpoint {
  /** Called after each read, changed or not. */
  enforce(trust: Trust): void
  /** Called when this node has a new certificate of its own, which its open links have not presented. */
  relink(): void
}

/** A removed certificate keeps its links for this long at most. Each read costs about 0.3 ms. */
const intervalMs = 2000
/** A change counts if a second read confirms it, since a half written file can be a valid, shorter list. */
const settleMs = 100

export class LinkCertificates {
  readonly #loop: Loop
  readonly #deps: LinkCertificatesDeps
  #sources: LinkSources
  #current: LinkTrust
  /** Why the files of the last read are not used. */
  #failure: string | undefined
  #endpoint: LinkEndpoint | undefined
  /** Reads run one at a time, so that an older result cannot replace a newer one. */
  #reading = Promise.resolve()

  private constructor(deps: LinkCertificatesDeps, sources: LinkSources, current: LinkTrust) {
    this.#deps = deps
    this.#sources = sources
    this.#current = current
    this.#loop = every(deps.clock, () => this.refresh().then(() => intervalMs))
  }

  /** @throws {CertificateUnusable} */
  static async read(deps: LinkCertificatesDeps): Promise<LinkCertificates> {
    const sources = await readLinkSources(deps.config())
    return new LinkCertificates(deps, sources, await parseLinkSources(sources))
  }

  get trust(): Trust {
    return this.#current.trust
  }

  /** When this node's own certificate expires, in ms since 1970. */
  get expiresAtMs(): number {
    return this.#current.own.validToDate.getTime()
  }

  get problems(): RowProblem[] {
    const expiryWarnings = linkWarnings(this.#current, this.#deps.clock.now())
    const failure = this.#failure && {
      property: 'cluster_cert',
      reason: this.#failure,
      remedy: 'the previous files stay in use',
    }
    return [...expiryWarnings, ...(failure ? [failure] : [])].map(({ property: id, reason, remedy }) => ({
      entity: 'settings',
      id,
      name: null,
      field: null,
      closes: false,
      reason: `${reason}; ${remedy}`,
    }))
  }

  /** @throws {CertificateUnusable} if the files configured in `config` could not be used */
  async check(config: Config): Promise<void> {
    await parseLinkSources(await readLinkSources(config))
  }

  start(endpoint: LinkEndpoint): void {
    this.#endpoint = endpoint
    this.#loop.start()
  }

  stop(): void {
    this.#loop.stop()
  }

  /** Applies the present settings and files to new and open links. Never rejects. */
  refresh(): Promise<void> {
    this.#reading = this.#reading.then(() => this.#refreshNow())
    return this.#reading
  }

  async #refreshNow(): Promise<void> {
    const { own } = this.#current
    const failure = await this.#read().then(() => undefined, describeError)
    if (failure && failure !== this.#failure)
      this.#deps.logger.warn('certificates of links not used, the former ones stay', { reason: failure })
    this.#failure = failure
    this.#endpoint?.enforce(this.trust)
    if (!own.raw.equals(this.#current.own.raw)) this.#endpoint?.relink()
  }

  async #read(): Promise<void> {
    const { config, clock, logger } = this.#deps
    const sources = await readLinkSources(config())
    if (isDeepStrictEqual(sources, this.#sources)) return
    await clock.sleep(settleMs, this.#loop.signal)
    if (!isDeepStrictEqual(sources, await readLinkSources(config()))) return
    this.#current = await parseLinkSources(sources)
    this.#sources = sources
    logger.info('certificates of links read again')
  }
}
