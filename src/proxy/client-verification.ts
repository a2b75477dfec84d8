// Checks the client certificate of every HTTPS connection, as nginx does with `ssl_verify_client`. The check
// comes before routing, so no route, plugin or write can remove it.

import { X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import type { Clock } from '../base/clock.ts'
import { describeError } from '../base/errors.ts'
import { LogThrottle } from '../base/logs/log-throttle.ts'
import type { Logger } from '../base/logs/logger.ts'
import { memoize } from '../base/memoize.ts'
import { type Trust, UnknownAuthority, verifyChain } from '../base/net/x509/chain.ts'
import { presentedOn } from '../base/net/x509/presented.ts'
import { isValidAt } from '../base/net/x509/x509.ts'
import type { GatewayResponse, IncomingRequest } from './http/request.ts'

export interface ClientVerificationOptions {
  readonly mode: 'on' | 'optional' | 'optional_no_ca'
  /** One PEM certificate each. */
  readonly authorities: readonly string[]
  readonly intermediatesMax: number
}

interface Verdict {
  /** See `IncomingRequest`. */
  readonly clientVerify: string
  readonly refusal?: GatewayResponse
}

const rejection = (message: string) => ({ status: 400, headers: { Connection: 'close' }, body: { message } })
const missing = rejection('No required SSL certificate was sent')
const invalid = rejection('The SSL certificate error')

export class ClientVerification {
  readonly options: ClientVerificationOptions
  readonly #trust: Trust
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #logThrottle: LogThrottle
  readonly #verdictOf = memoize((connection: object) => {
    const presented = presentedOn(connection)
    const verdict = this.#judge(presented)
    if (verdict.refusal && presented[0]) this.#logRejection(connection, presented[0], verdict.clientVerify)
    return verdict
  })

  constructor(options: ClientVerificationOptions, clock: Clock, logger: Logger) {
    this.options = options
    this.#clock = clock
    this.#logger = logger
    this.#logThrottle = new LogThrottle(clock)
    const authorities = options.authorities.map((pem) => new X509Certificate(pem))
    this.#trust = { authorities, allowsPartial: false }
  }

  /** Returns the request with the verdict on its connection. A request with a `refusal` gets no route. */
  check(incoming: IncomingRequest): IncomingRequest {
    if (!incoming.encrypted) return incoming
    return { ...incoming, ...this.#verdictOf(incoming.connection ?? incoming) }
  }

  rejects(connection: object): boolean {
    return this.#verdictOf(connection).refusal !== undefined
  }

  /** Only the log gets the reason, since it reveals details of the configuration. */
  #logRejection(
    { remoteAddress: peer }: Partial<Socket>,
    { subject }: X509Certificate,
    reason: string,
  ): void {
    const message = 'a client certificate was not accepted'
    this.#logThrottle.log(message, (keptBack) =>
      this.#logger.warn(message, { subject, reason, peer, keptBack }),
    )
  }

  #judge(presented: readonly X509Certificate[]): Verdict {
    const { mode, intermediatesMax } = this.options
    const [leaf, ...others] = presented
    if (!leaf) return { clientVerify: 'NONE', ...(mode === 'on' && { refusal: missing }) }
    const nowMs = this.#clock.now()
    const failed = (reason: string, isUntrustedOnly: boolean): Verdict => ({
      clientVerify: `FAILED:${reason}`,
      ...(!(isUntrustedOnly && mode === 'optional_no_ca') && { refusal: invalid }),
    })
    try {
      const intermediates = verifyChain(leaf, others, this.#trust, nowMs).slice(1, -1)
      if (intermediates.length <= intermediatesMax) return { clientVerify: 'SUCCESS' }
      // nginx stops looking for a root at that depth, so the authority counts as unknown.
      return failed('certificate chain too long', true)
    } catch (error) {
      if (!(error instanceof UnknownAuthority)) return failed(describeError(error), false)
      // An expired intermediate certificate breaks the chain too.
      const isCurrent = others.every((one) => isValidAt(one, nowMs))
      return failed('unknown authority', isCurrent)
    }
  }
}
