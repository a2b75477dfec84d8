// Checks whether a verified certificate has been revoked: by OCSP, or else in the issuer's revocation list
// (CRL).
import { hash } from 'node:crypto'
import QuickLRU from 'quick-lru'
import { codeOf, describeError } from '../../../base/errors.ts'
import { memoize } from '../../../base/memoize.ts'
import { partAt, readElement } from '../../../base/net/der.ts'
import type { Chain } from '../../../base/net/x509/chain.ts'
import { checkMemory } from '../../../base/parsing/parse-memory.ts'
import { abortSignalOf } from '../../api/internal-request.ts'
import type { NodeHost } from '../../api/node-host.ts'
import { Refusal } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { whileClientWaits } from '../../kit/client-wait.ts'
import { FailureLog } from '../../kit/failure-log.ts'
import { type HttpCall, HttpClient } from '../../kit/http/http-client.ts'
import type { Client } from './client.ts'
import { IssuerUnavailable } from './errors.ts'
import { isRevokedByResponse, ocspRequest, responderUrlsOf } from './ocsp.ts'
import { isListed, listUrlsOf, type RevocationList, readRevocationList } from './revocation-list.ts'

/**
 * The worst comes first. `unusable`: the issuer has responded, but Troop cannot use the response, or does not
 * support its protocol. `unknown`: the issuer is unavailable, or the certificate has no URL for it.
 */
const statuses = ['revoked', 'unusable', 'unknown', 'good'] as const
export type Status = (typeof statuses)[number]

export interface RevocationConfig {
  readonly http_timeout: number
  readonly cert_cache_ttl: number
  readonly ssl_verify: boolean
}

interface Cached<T> {
  readonly value: T
  /** On the monotonic clock. */
  readonly atMs: number
  isUnusable?: boolean
}

/**
 * `value` is true if the certificate is revoked. `atMs` is when the issuer was queried, which for a list can
 * be long before it is searched.
 */
type RevocationResult = Cached<boolean>

/** An entry takes a few hundred bytes. */
const statusesMax = 10_000
const listsMax = 20
/** CRLs and OCSP responses are signed, so following a redirect is safe. */
const redirectsMax = 3
/** About three million entries. */
const bodyBytesMax = 128 * 2 ** 20
/** A list is copied when its chunks are joined, to verify its signature, and into its serial numbers. */
const copiesToRead = 3
/** An unusable response causes 503s, so it is fetched again after this time, whatever `cert_cache_ttl` is. */
const retryAfterMs = 10_000

export class Revocations {
  readonly #host: NodeHost
  readonly #http: HttpClient
  readonly #failures: FailureLog
  readonly #statuses = new QuickLRU<string, Cached<Status>>({ maxSize: statusesMax })
  readonly #calls = new Map<string, Promise<Status>>()
  readonly #lists = new QuickLRU<string, Cached<Promise<RevocationList>>>({ maxSize: listsMax })

  constructor(host: NodeHost) {
    this.#host = host
    this.#http = new HttpClient(host, undefined, { bodyBytesMax })
    const logMessage = 'mtls-auth cannot find out whether a certificate is revoked'
    this.#failures = new FailureLog(host, logMessage, (calls) => ({ calls }))
  }

  /**
   * @throws {Refusal} if the client has disconnected, or if the call cannot be sent. No status is cached
   *   then, since `unknown` can allow a request.
   */
  statusOf(client: Client, config: RevocationConfig, request: PluginRequest): Status | Promise<Status> {
    const found = revocableIn(client).map((chain) => this.#statusOf(chain, config))
    if (found.every((status) => typeof status === 'string')) return worstOf(found)
    return whileClientWaits(Promise.all(found).then(worstOf), abortSignalOf(request))
  }

  /** Returns the cached status, whatever its age, without contacting the issuer. */
  lastStatusOf(client: Client): Status | undefined {
    const found = revocableIn(client).map((chain) => this.#statuses.peek(keyOf(chain))?.value)
    return found.every((status) => status !== undefined) ? worstOf(found) : undefined
  }

  close(): void {
    this.#http.close()
  }

  #statusOf(chain: Chain, config: RevocationConfig): Status | Promise<Status> {
    const key = keyOf(chain)
    const known = this.#statuses.get(key)
    if (known && this.#isFresh(known, config)) return known.value
    const call = this.#calls.get(key) ?? this.#refresh(key, chain, config)
    this.#calls.set(key, call)
    return call
  }

  /**
   * Continues after its clients disconnect. If they give up before `http_timeout`, a responder that hangs
   * would otherwise never be detected as unreachable.
   */
  async #refresh(key: string, chain: Chain, config: RevocationConfig): Promise<Status> {
    const wasRevoked = this.#statuses.get(key)?.value === 'revoked'
    const { value: status, atMs } = await this.#queryIssuer(chain, config).finally(() =>
      this.#calls.delete(key),
    )
    // An outage of the issuer must not make a revoked certificate valid again.
    const value = status !== 'good' && wasRevoked ? 'revoked' : status
    this.#statuses.set(key, { value, atMs, isUnusable: value === 'unusable' })
    return value
  }

  #isFresh({ atMs, isUnusable }: Cached<unknown>, { cert_cache_ttl: ttlMs }: RevocationConfig): boolean {
    return this.#host.clock.monotonic() - atMs < (isUnusable ? Math.min(ttlMs, retryAfterMs) : ttlMs)
  }

  async #queryIssuer(chain: Chain, config: RevocationConfig): Promise<Cached<Status>> {
    const all = [
      ...responderUrlsOf(chain[0]).map((url) => ({
        url,
        query: () => this.#queryResponder(url, chain, config),
      })),
      ...listUrlsOf(chain[0]).map((url) => ({ url, query: () => this.#searchList(url, chain, config) })),
    ]
    const usable = all.filter(({ url }) => isHttp(url))
    let status: Status = 'unknown'
    for (const { url, query } of usable.length > 0 ? usable : all) {
      try {
        const { value, atMs } = await query()
        return { value: value ? 'revoked' : 'good', atMs }
      } catch (error) {
        if (error instanceof Refusal) throw error
        if (!(error instanceof IssuerUnavailable)) status = 'unusable'
        this.#failures.add(1, `${url}: ${describeError(error)}`)
      }
    }
    return { value: status, atMs: this.#host.clock.monotonic() }
  }

  async #queryResponder(url: string, chain: Chain, config: RevocationConfig): Promise<RevocationResult> {
    const atMs = this.#host.clock.monotonic()
    const headers = { 'content-type': 'application/ocsp-request' }
    const response = await this.#fetch(url, config, { method: 'POST', headers, body: ocspRequest(chain) })
    return { value: await isRevokedByResponse(response, chain, this.#host.clock.now()), atMs }
  }

  async #searchList(url: string, [leaf, issuer]: Chain, config: RevocationConfig): Promise<RevocationResult> {
    const { clock } = this.#host
    const key = `${issuer.fingerprint256} ${url}`
    let list = this.#lists.get(key)
    if (!list || !this.#isFresh(list, config)) {
      const value = this.#fetch(url, config).then((bytes) => readRevocationList(bytes, url, issuer))
      const fetched: Cached<typeof value> = { value, atMs: clock.monotonic() }
      list = fetched
      this.#lists.set(key, list)
      value.catch((error) => {
        if (error instanceof Refusal) this.#lists.delete(key)
        fetched.isUnusable = !(error instanceof IssuerUnavailable)
      })
    }
    return { value: isListed(await list.value, leaf, clock.now()), atMs: list.atMs }
  }

  /** @throws {IssuerUnavailable}, {Refusal}, or another error if the response is unusable */
  async #fetch(
    url: string,
    config: RevocationConfig,
    call: Partial<HttpCall> = {},
    redirects = 0,
  ): Promise<Buffer> {
    if (!isHttp(url)) throw new Error('only HTTP and HTTPS are supported')
    const limits = { timeoutMs: config.http_timeout, skipsVerification: !config.ssl_verify }
    let hasResponded = false
    const onBodyBytes = (bytes: number) => {
      hasResponded = true
      checkMemory(this.#host.memory, copiesToRead * bytes)
    }
    const { status, headers, body } = await this.#http
      .send({ url: new URL(url), ...limits, ...call, isRepeatable: true }, onBodyBytes)
      .catch((cause) => {
        const isUntrusted = /CERT|SIGNATURE/.test(codeOf(cause) ?? '')
        if (hasResponded || isUntrusted || cause instanceof Refusal) throw cause
        throw new IssuerUnavailable(describeError(cause))
      })
    if (status >= 500 || status === 408 || status === 429) throw new IssuerUnavailable(`status ${status}`)
    const location = status >= 300 && status < 400 ? headers.location?.[0] : undefined
    if (location && redirects < redirectsMax)
      return this.#fetch(new URL(location, url).href, config, call, redirects + 1)
    if (status !== 200) throw new Error(`status ${status}`)
    return body
  }
}

/** An intermediate certificate without a URL cannot be revoked, so not even `STRICT` rejects it. */
const revocableIn = memoize(({ chain, sentIssuers }: Client) => [
  chain,
  ...sentIssuers.filter(([one]) => responderUrlsOf(one).length + listUrlsOf(one).length > 0),
])

function worstOf(found: readonly Status[]): Status {
  return statuses.find((status) => found.includes(status)) as Status
}

/**
 * The cache key is a hash of the certificate's signed part. A client could change a fingerprint, since each
 * ECDSA signature has a second valid form.
 */
const keyOf = memoize((chain: Chain) => hash('sha256', partAt(readElement(chain[0].raw), 0).bytes))

function isHttp(url: string): boolean {
  return /^https?:/i.test(url)
}
