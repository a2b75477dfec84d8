// The work that a node does while it holds the lease on a host name: it orders a certificate if the name
// needs one, and schedules the next check.
import { X509Certificate } from 'node:crypto'
import { describeError } from '../../../base/errors.ts'
import type { AdminHost } from '../../api/admin.ts'
import type { JobTools } from '../../api/job.ts'
import type { HttpClient } from '../../kit/http/http-client.ts'
import { signIn } from './account.ts'
import type { AcmeConfig } from './acme-fields.ts'
import { IssuerRefusal } from './errors.ts'
import { Issuer } from './issuer.ts'
import { basisOf, type OrderLease } from './order-lease.ts'
import { Ordering } from './ordering.ts'
import {
  backoffMs,
  certificateId,
  firstCheckMs,
  nextCheckMs,
  type Renewable,
  renewalTimeMs,
} from './schedule.ts'
import { certificateFor, storeCertificate } from './stored-certificates.ts'

export interface RenewalDeps extends Pick<AdminHost, 'clock' | 'logger'> {
  readonly tools: JobTools
  readonly config: AcmeConfig
  readonly client: HttpClient
}

const succeeded = { failures: 0, error: null, url: null, key: null }

export class Renewal {
  readonly #deps: RenewalDeps
  readonly #lease: OrderLease
  readonly #issuer: Issuer

  constructor(deps: RenewalDeps, lease: OrderLease) {
    this.#deps = deps
    this.#lease = lease
    this.#issuer = new Issuer({ ...deps, signal: deps.tools.signal })
  }

  /**
   * Releases the lease.
   * @throws if the outcome cannot be stored; the name then becomes due when the lease expires
   */
  async run(): Promise<void> {
    try {
      const current = this.#currentCertificate()
      const nextCheckAtMs = current && (await this.#nextCheckTime(current))
      if (nextCheckAtMs === undefined) await this.#order(current && certificateId(current))
      else await this.#lease.end(nextCheckAtMs, succeeded)
    } catch (error) {
      if (this.#deps.tools.signal.aborted) await this.#lease.handOver()
      else await this.#fail(error)
    }
  }

  /**
   * The certificate of another issuer does not count, so that a change from a staging server takes effect.
   */
  #currentCertificate(): X509Certificate | undefined {
    const { order, certificate } = this.#lease
    const isFromOtherIssuer = order.issued_by !== null && order.issued_by !== this.#deps.config.api_uri
    return isFromOtherIssuer ? undefined : certificateFor(order.host, certificate)
  }

  /** Returns the time of the next check, or undefined if the certificate is to be renewed now. */
  async #nextCheckTime(certificate: X509Certificate): Promise<number | undefined> {
    const { config, clock, tools } = this.#deps
    const { is_requested, url } = this.#lease.order
    if (is_requested || url) return undefined
    // The issuer must not be queried about a certificate that has expired (RFC 9773, 4.3).
    if (certificate.validToDate.getTime() <= clock.now()) return undefined
    const id = certificateId(certificate)
    const renewalWindow = id === undefined ? undefined : await this.#issuer.renewalWindow(id)
    tools.signal.throwIfAborted()
    const renewalMs = renewalTimeMs(renewableOf(certificate), config.renew_threshold_days ?? 0, renewalWindow)
    return renewalMs > clock.now() ? nextCheckMs(clock.now(), renewalMs, renewalWindow) : undefined
  }

  async #order(replaces: string | undefined): Promise<void> {
    const { tools, config, clock, logger } = this.#deps
    const [issuer, lease] = [this.#issuer, this.#lease]
    const { host } = lease.order
    await signIn(issuer, this.#deps)
    const pair = await new Ordering({ ...this.#deps, issuer, turn: lease, signal: tools.signal }).run(
      replaces,
    )
    const leaf = new X509Certificate(pair.certificate)
    const basis = basisOf(tools.plugin, pair.certificate)
    const values = { ...succeeded, basis, is_requested: false, issued_by: String(config.api_uri) }
    await lease.end(firstCheckMs(clock.now(), renewableOf(leaf)), values, (rows) =>
      storeCertificate(rows, host, pair, clock.now()),
    )
    logger.info('stored a new certificate', { host, expires: leaf.validToDate.toISOString() })
  }

  async #fail(cause: unknown): Promise<void> {
    const { config, clock, logger } = this.#deps
    const { host, failures: previousFailures } = this.#lease.order
    const rejection = cause instanceof IssuerRefusal ? cause : undefined
    const [failures, error] = [previousFailures + 1, describeError(cause)]
    const dueMs =
      clock.now() + backoffMs(failures, config.fail_backoff_minutes ?? 0, rejection?.retryAfterMs ?? 0)
    // An order that is still valid is kept: the issuer may have counted its certificate already.
    const closed = rejection && !rejection.isPassing && { url: null, key: null }
    await this.#lease.end(dueMs, { failures, error, is_requested: false, ...closed })
    const next = new Date(dueMs).toISOString()
    logger.error('a certificate could not be ordered', { host, reason: error, failures, next })
  }
}

function renewableOf({ validFromDate, validToDate, serialNumber }: X509Certificate): Renewable {
  return { fromMs: validFromDate.getTime(), toMs: validToDate.getTime(), serial: serialNumber }
}
