// Drives an ACME order from its current state to a certificate. Each step follows from the order's state at
// the issuer, so a node that takes over needs only the order's URL and key.
import { createPrivateKey } from 'node:crypto'
import type { AdminHost } from '../../api/admin.ts'
import type { KeyPair } from '../../api/plugin.ts'
import type { HttpResult } from '../../kit/http/http-client.ts'
import type { AcmeConfig } from './acme-fields.ts'
import { IssuerRefusal, type Problem } from './errors.ts'
import { type Issuer, jsonOf } from './issuer.ts'
import { challenges, type OrderLease } from './order-lease.ts'
import { clamp } from './schedule.ts'
import { certificateRequest, generateKey } from './signing.ts'
import { issuerNameOf, parseCertificate } from './stored-certificates.ts'

export interface OrderingDeps extends Pick<AdminHost, 'clock' | 'logger'> {
  readonly config: AcmeConfig
  /** Already signed in. */
  readonly issuer: Issuer
  /** This node's lease on the host name. */
  readonly turn: OrderLease
  readonly signal: AbortSignal
}

type Order = {
  readonly status?: string
  readonly authorizations?: readonly string[]
  readonly finalize?: string
  readonly certificate?: string
  readonly error?: Problem
}

interface Challenge {
  readonly type: string
  readonly status: string
  readonly url: string
  readonly token: string
  readonly error?: Problem
}

interface Authorization {
  readonly status: string
  /** Undefined if the issuer offers no HTTP-01. */
  readonly challenge: Challenge | undefined
}

/**
 * RFC 8555 defines the last three for authorizations only (7.1.6), but some issuers also give them to orders.
 */
const failedStates: readonly unknown[] = ['invalid', 'expired', 'deactivated', 'revoked']

/** If the issuer takes longer, the attempt fails, and the same order is resumed after the backoff. */
const orderLimitMs = 5 * 60_000
const pollMinMs = 500
const pollMaxMs = 60_000
/**
 * The longest wait for all nodes to receive the challenge. A lagging node must not block the certificate
 * forever.
 */
const deliveryLimitMs = 60_000
/** A challenge is deleted after this time, in case its lease was never released. */
const challengeTtlMs = 60 * 60_000

export class Ordering {
  readonly #deps: OrderingDeps
  readonly #host: string
  #publishedToken: string | undefined
  /** Why the last check has failed, at an issuer that repeats its checks (RFC 8555, 8.2). */
  #checkProblem: Problem | undefined

  constructor(deps: OrderingDeps) {
    this.#deps = deps
    this.#host = deps.turn.order.host
  }

  /** @param replaces  the id of the certificate that is renewed */
  async run(replaces: string | undefined): Promise<KeyPair> {
    const { issuer, clock, signal } = this.#deps
    const { url, key } = await this.#open(replaces)
    const startMs = clock.monotonic()
    for (let round = 0; clock.monotonic() - startMs < orderLimitMs; round++) {
      const result = await issuer.post(url)
      const order = jsonOf(result) as Order
      if (order.status === 'valid') return this.#download(String(order.certificate), key)
      if (failedStates.includes(order.status)) throw new IssuerRefusal(await this.#problemOf(order))
      if (order.status === 'pending') await this.#completeChallenge(order)
      if (order.status === 'ready') await this.#finalize(order, key)
      const waitMs = Math.max(issuer.retryAfterMs(result), round * pollMinMs)
      await clock.sleep(clamp(waitMs, pollMinMs, pollMaxMs), signal)
    }
    const reason = this.#checkProblem ? `; ${new IssuerRefusal(this.#checkProblem).message}` : ''
    throw new Error(`the issuer has not finished the order within ${orderLimitMs / 60_000} minutes${reason}`)
  }

  async #open(replaces: string | undefined): Promise<{ url: string; key: string }> {
    const { issuer, turn: lease, config, logger } = this.#deps
    const { url, key } = lease.order
    if (url && key) {
      logger.info('resuming the order of a certificate', { host: this.#host })
      return { url, key }
    }
    const newKey = await generateKey(config.cert_type === 'ecc' ? undefined : (config.rsa_key_size ?? 4096))
    const opened = { url: await issuer.order(this.#host, replaces), key: newKey }
    await lease.save(opened)
    logger.info('ordering a certificate', { host: this.#host })
    return opened
  }

  /** The state of an order can lag behind that of its authorization, at some issuers indefinitely. */
  async #completeChallenge(order: Order): Promise<void> {
    const { status, challenge } = await this.#authorizationOf(order)
    this.#checkProblem = challenge?.error
    if (status === 'valid') return
    if (failedStates.includes(status) || challenge?.status === 'invalid')
      throw new IssuerRefusal(challenge?.error ?? { type: 'invalid', detail: 'the authorization has ended' })
    if (!challenge) throw new IssuerRefusal({ type: 'unsupported', detail: 'there is no http-01 challenge' })
    // Releasing an earlier lease withdrew the challenge response, although the issuer may still be checking.
    if (challenge.token !== this.#publishedToken) await this.#publish(challenge.token)
    this.#publishedToken = challenge.token
    if (challenge.status === 'pending') await this.#deps.issuer.post(challenge.url, {})
  }

  /** An order for one name has one authorization. */
  async #authorizationOf({ authorizations: [url] = [] }: Order): Promise<Authorization> {
    const found = url === undefined ? {} : jsonOf(await this.#deps.issuer.post(url))
    const { status = '', challenges: offered = [] } = found as {
      status?: string
      challenges?: readonly Challenge[]
    }
    return { status, challenge: offered.find(({ type }) => type === 'http-01') }
  }

  /** The issuer's request can reach any node, so all nodes must have the challenge response first. */
  async #publish(token: string): Promise<void> {
    const { turn: lease, issuer, clock, logger, signal } = this.#deps
    const host = this.#host
    const row = { host, token, answer: issuer.answerTo(token), expires_at: clock.now() + challengeTtlMs }
    const startMs = clock.monotonic()
    while (!signal.aborted) {
      const lagging = await lease.save({}, async (rows) => {
        await rows.remove(challenges, { host })
        await rows.insert(challenges, row)
      })
      if (lagging.length === 0) return
      if (clock.monotonic() - startMs > deliveryLimitMs)
        return logger.warn('some nodes lack the challenge that the issuer will check', { host, lagging })
      await clock.sleep(pollMinMs, signal)
    }
  }

  async #finalize(order: Order, key: string): Promise<void> {
    const csr = certificateRequest(this.#host, createPrivateKey(key)).toString('base64url')
    await this.#deps.issuer.post(String(order.finalize), { csr })
  }

  /** The challenge has the more exact reason. */
  async #problemOf(order: Order): Promise<Problem> {
    const authorization = await this.#authorizationOf(order).catch(() => undefined)
    return (
      authorization?.challenge?.error ?? order.error ?? { type: 'invalid', detail: 'the order has ended' }
    )
  }

  async #download(url: string, key: string): Promise<KeyPair> {
    const certificate = await this.#preferredChain(await this.#deps.issuer.post(url))
    const leaf = parseCertificate(certificate)
    if (leaf?.checkHost(this.#host) && leaf.checkPrivateKey(createPrivateKey(key)))
      return { certificate, key }
    throw new IssuerRefusal({ type: 'invalid', detail: 'the certificate is for another name or key' })
  }

  async #preferredChain(defaultResponse: HttpResult): Promise<string> {
    const { issuer, config } = this.#deps
    const chain = defaultResponse.body.toString()
    if (!config.preferred_chain || rootOf(chain) === config.preferred_chain) return chain
    for (const [, url = ''] of String(defaultResponse.headers.link).matchAll(
      /<([^>]+)>\s*;\s*rel="?alternate/g,
    )) {
      const other = (await issuer.post(url)).body.toString()
      if (rootOf(other) === config.preferred_chain) return other
    }
    return chain
  }
}

function rootOf(chain: string): string | null {
  const last = parseCertificate(chain.slice(chain.lastIndexOf('-----BEGIN')))
  return last ? issuerNameOf(last) : null
}
