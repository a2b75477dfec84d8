// The work of one turn: it orders a certificate if the name needs one, and says when the next turn is due.
import { X509Certificate } from 'node:crypto'
import { describeError } from '../../../base/errors.ts'
import type { AdminHost } from '../../api/admin.ts'
import type { JobTools } from '../../api/job.ts'
import type { HttpClient } from '../../kit/http/http-client.ts'
import { signIn } from './account.ts'
import type { AcmeConfig } from './acme-fields.ts'
import { IssuerRefusal } from './errors.ts'
import { Issuer } from './issuer.ts'
import { Ordering } from './ordering.ts'
import {
  backoffMs,
  certificateId,
  firstLookMs,
  nextLookMs,
  type Renewable,
  renewalTimeMs,
} from './schedule.ts'
import { certificateFor, storeCertificate } from './stored-certificates.ts'
import { basisOf, type Turn } from './turn.ts'

export interface RenewalDeps extends Pick<AdminHost, 'clock' | 'logger'> {
  readonly tools: JobTools
  readonly config: AcmeConfig
  readonly client: HttpClient
}

const succeeded = { failures: 0, error: null, url: null, key: null }

export class Renewal {
  readonly #deps: RenewalDeps
  readonly #turn: Turn
  readonly #issuer: Issuer

  constructor(deps: RenewalDeps, turn: Turn) {
    this.#deps = deps
    this.#turn = turn
    this.#issuer = new Issuer({ ...deps, signal: deps.tools.signal })
  }

  /**
   * Ends the turn.
   * @throws if the outcome cannot be stored; the name then falls due when the hold ends
   */
  async run(): Promise<void> {
    try {
      const present = this.#presentCertificate()
      const restsUntilMs = present && (await this.#restOf(present))
      if (restsUntilMs === undefined) await this.#order(present && certificateId(present))
      else await this.#turn.end(restsUntilMs, succeeded)
    } catch (error) {
      if (this.#deps.tools.signal.aborted) await this.#turn.handOver()
      else await this.#fail(error)
    }
  }

  /**
   * The certificate of another issuer does not count, so that a change from a staging server takes effect.
   */
  #presentCertificate(): X509Certificate | undefined {
    const { order, certificate } = this.#turn
    const isOfOther = order.issued_by !== null && order.issued_by !== this.#deps.config.api_uri
    return isOfOther ? undefined : certificateFor(order.host, certificate)
  }

  /** Returns the time of the next turn, or undefined if the certificate is to be renewed now. */
  async #restOf(certificate: X509Certificate): Promise<number | undefined> {
    const { config, clock, tools } = this.#deps
    const { is_requested, url } = this.#turn.order
    if (is_requested || url) return undefined
    // The issuer must not be asked about a certificate that has expired (RFC 9773, 4.3).
    if (certificate.validToDate.getTime() <= clock.now()) return undefined
    const id = certificateId(certificate)
    const advice = id === undefined ? undefined : await this.#issuer.advice(id)
    tools.signal.throwIfAborted()
    const renewalMs = renewalTimeMs(renewableOf(certificate), config.renew_threshold_days ?? 0, advice)
    return renewalMs > clock.now() ? nextLookMs(clock.now(), renewalMs, advice) : undefined
  }

  async #order(replaces: string | undefined): Promise<void> {
    const { tools, config, clock, logger } = this.#deps
    const [issuer, turn] = [this.#issuer, this.#turn]
    const { host } = turn.order
    await signIn(issuer, this.#deps)
    const pair = await new Ordering({ ...this.#deps, issuer, turn, signal: tools.signal }).run(replaces)
    const leaf = new X509Certificate(pair.certificate)
    const basis = basisOf(tools.plugin, pair.certificate)
    const values = { ...succeeded, basis, is_requested: false, issued_by: String(config.api_uri) }
    await turn.end(firstLookMs(clock.now(), renewableOf(leaf)), values, (rows) =>
      storeCertificate(rows, host, pair, clock.now()),
    )
    logger.info('stored a new certificate', { host, expires: leaf.validToDate.toISOString() })
  }

  async #fail(cause: unknown): Promise<void> {
    const { config, clock, logger } = this.#deps
    const { host, failures: before } = this.#turn.order
    const refusal = cause instanceof IssuerRefusal ? cause : undefined
    const [failures, error] = [before + 1, describeError(cause)]
    const dueMs =
      clock.now() + backoffMs(failures, config.fail_backoff_minutes ?? 0, refusal?.retryAfterMs ?? 0)
    // An order that is still good is kept: the issuer may have counted its certificate already.
    const closed = refusal && !refusal.isPassing && { url: null, key: null }
    await this.#turn.end(dueMs, { failures, error, is_requested: false, ...closed })
    const next = new Date(dueMs).toISOString()
    logger.error('a certificate could not be ordered', { host, reason: error, failures, next })
  }
}

function renewableOf({ validFromDate, validToDate, serialNumber }: X509Certificate): Renewable {
  return { fromMs: validFromDate.getTime(), toMs: validToDate.getTime(), serial: serialNumber }
}
