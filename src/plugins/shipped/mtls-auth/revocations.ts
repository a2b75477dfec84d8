// Asks the issuer of a verified certificate whether it has revoked it: by OCSP, or else by its list.
import { hash } from 'node:crypto'
import QuickLRU from 'quick-lru'
import { describeError } from '../../../base/errors.ts'
import { memoize } from '../../../base/memoize.ts'
import { partAt, readElement } from '../../../base/net/der.ts'
import type { PluginHost } from '../../api/host.ts'
import { Refusal } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { abortSignalOf } from '../../api/shipped.ts'
import { whileClientWaits } from '../../kit/client-wait.ts'
import { FailureLog } from '../../kit/failure-log.ts'
import { type HttpCall, HttpClient } from '../../kit/http/http-client.ts'
import type { Chain } from './chain.ts'
import type { Client } from './client.ts'
import { ocspRequest, responderUrlsOf, saysRevoked } from './ocsp.ts'
import { isListed, listUrlsOf, type RevocationList, readRevocationList } from './revocation-list.ts'

export type Status = 'good' | 'revoked' | 'unknown'

export interface RevocationConfig {
  readonly http_timeout: number
  readonly cert_cache_ttl: number
  readonly ssl_verify: boolean
}

interface Cached<T> {
  readonly value: T
  /** On the monotonic clock. */
  readonly atMs: number
}

/** `atMs` is when the issuer was asked, which for a list can be long before it is searched. */
type Answer = Cached<boolean>

/** An entry has some hundred bytes. */
const statusesMax = 10_000
/** A list has up to 1 MiB. */
const listsMax = 20

export class Revocations {
  readonly #host: PluginHost
  readonly #http: HttpClient
  readonly #failures: FailureLog
  readonly #statuses = new QuickLRU<string, Cached<Status>>({ maxSize: statusesMax })
  readonly #calls = new Map<string, Promise<Status>>()
  readonly #lists = new QuickLRU<string, Cached<Promise<RevocationList>>>({ maxSize: listsMax })

  constructor(host: PluginHost) {
    this.#host = host
    this.#http = new HttpClient(host)
    const sentence = 'mtls-auth cannot find out whether a certificate is revoked'
    this.#failures = new FailureLog(host, sentence, (calls) => ({ calls }))
  }

  /**
   * @throws {Refusal} if the client has left, or if the call cannot be sent. No status is kept then, since
   *   `unknown` can pass.
   */
  statusOf({ chain }: Client, config: RevocationConfig, request: PluginRequest): Status | Promise<Status> {
    const key = keyOf(chain)
    const known = this.#statuses.get(key)
    if (known && this.#isFresh(known, config)) return known.value
    const call = this.#calls.get(key) ?? this.#refresh(key, chain, config)
    this.#calls.set(key, call)
    return whileClientWaits(call, abortSignalOf(request))
  }

  /** Returns the issuer's last answer, whatever its age, and asks nobody. */
  lastStatusOf({ chain }: Client): Status | undefined {
    return this.#statuses.peek(keyOf(chain))?.value
  }

  close(): void {
    this.#http.close()
  }

  /**
   * Outlasts its clients. If they give up before `http_timeout`, a silent responder would otherwise never
   * count as away.
   */
  async #refresh(key: string, chain: Chain, config: RevocationConfig): Promise<Status> {
    const wasRevoked = this.#statuses.get(key)?.value === 'revoked'
    const { value: status, atMs } = await this.#ask(chain, config).finally(() => this.#calls.delete(key))
    // An outage of the issuer must not bring a revoked certificate back.
    const value = status === 'unknown' && wasRevoked ? 'revoked' : status
    this.#statuses.set(key, { value, atMs })
    return value
  }

  #isFresh({ atMs }: Cached<unknown>, config: RevocationConfig): boolean {
    return this.#host.clock.monotonic() - atMs < config.cert_cache_ttl
  }

  async #ask(chain: Chain, config: RevocationConfig): Promise<Cached<Status>> {
    try {
      const responders = responderUrlsOf(chain[0]).filter(isHttp)
      const lists = listUrlsOf(chain[0]).filter(isHttp)
      const answer =
        (await this.#firstAnswer(responders, (url) => this.#askResponder(url, chain, config))) ??
        (await this.#firstAnswer(lists, (url) => this.#searchList(url, chain, config)))
      if (answer) return { value: answer.value ? 'revoked' : 'good', atMs: answer.atMs }
    } catch (error) {
      if (error instanceof Refusal) throw error
      this.#failures.add(1, error)
    }
    return { value: 'unknown', atMs: this.#host.clock.monotonic() }
  }

  async #firstAnswer(
    urls: readonly string[],
    ask: (url: string) => Promise<Answer>,
  ): Promise<Answer | undefined> {
    for (const url of urls) {
      try {
        return await ask(url)
      } catch (error) {
        if (error instanceof Refusal) throw error
        this.#failures.add(1, `${url}: ${describeError(error)}`)
      }
    }
    return undefined
  }

  async #askResponder(url: string, chain: Chain, config: RevocationConfig): Promise<Answer> {
    const atMs = this.#host.clock.monotonic()
    const headers = { 'content-type': 'application/ocsp-request' }
    const response = await this.#fetch(url, config, { method: 'POST', headers, body: ocspRequest(chain) })
    return { value: saysRevoked(response, chain, this.#host.clock.now()), atMs }
  }

  async #searchList(url: string, [own, issuer]: Chain, config: RevocationConfig): Promise<Answer> {
    const { clock } = this.#host
    const key = `${issuer.fingerprint256} ${url}`
    let list = this.#lists.get(key)
    if (!list || !this.#isFresh(list, config)) {
      const value = this.#fetch(url, config).then((bytes) => readRevocationList(bytes, url, issuer))
      list = { value, atMs: clock.monotonic() }
      this.#lists.set(key, list)
      value.catch((error) => error instanceof Refusal && this.#lists.delete(key))
    }
    return { value: isListed(await list.value, own, clock.now()), atMs: list.atMs }
  }

  async #fetch(url: string, config: RevocationConfig, call: Partial<HttpCall> = {}): Promise<Buffer> {
    const limits = { timeoutMs: config.http_timeout, skipsVerification: !config.ssl_verify }
    const { status, body } = await this.#http.send({
      url: new URL(url),
      ...limits,
      ...call,
      isRepeatable: true,
    })
    if (status !== 200) throw new Error(`status ${status}`)
    return body
  }
}

/**
 * A fingerprint would not do: a client can change it, since each signature of ECDSA has a second valid form.
 */
const keyOf = memoize((chain: Chain) => hash('sha256', partAt(readElement(chain[0].raw), 0).bytes))

function isHttp(url: string): boolean {
  return /^https?:/i.test(url)
}
