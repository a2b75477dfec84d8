// Sends the requests of a plugin to another service, such as an identity provider, over persistent
// connections.

import { urlToHttpOptions } from 'node:url'
import type { CallBudget } from '../../api/call-budget.ts'
import type { OutgoingProxyOptions, PluginHost } from '../../api/host.ts'
import type { NodeHost } from '../../api/node-host.ts'
import { type Exchange, HttpTransport, repeatableMethods } from './http-transport.ts'
import { OutgoingProxy } from './outgoing-proxy.ts'
import { trustedContext } from './trusted-context.ts'

export interface HttpCall {
  /** With `http:` or `https:`. A user name and a password in it become `Authorization`. */
  readonly url: URL
  /** Default: GET. */
  readonly method?: string
  /** Each character is one byte. */
  readonly headers?: Readonly<Record<string, string | string[]>>
  readonly body?: Uint8Array | string | undefined
  /** For the whole exchange. */
  readonly timeoutMs: number
  /** True accepts any certificate. */
  readonly skipsVerification?: boolean
  /**
   * True sends the call once more if the service closes a reused connection without a response, although the
   * service may have read the call. Default: true for GET, HEAD and OPTIONS.
   */
  readonly isRepeatable?: boolean
  /**
   * False opens a connection for this call alone, which the service cannot have closed meanwhile. Default:
   * true.
   */
  readonly keepsAlive?: boolean
  /** Aborts the call, which then throws a `Refusal`. */
  readonly signal?: AbortSignal | undefined
}

export interface HttpResult {
  readonly status: number
  /** All values by their name in lower case. */
  readonly headers: Readonly<Record<string, readonly string[] | undefined>>
  readonly body: Buffer
}

export type ClientHost = Pick<PluginHost, 'clock' | 'authorities'>

/** Only shipped plugins set these. */
export interface ClientLimits {
  /** How long an unused connection stays open. Default: that of `HttpTransport`. */
  readonly idleMs?: number
  readonly bodyBytesMax?: number
}

const bodyBytesMax = 1024 * 1024

/** Tokens and the cookies of a session can exceed the 16 KiB that node:http allows. */
const headBytesMax = 64 * 1024

export class HttpClient {
  readonly #host: ClientHost
  readonly #calls: CallBudget | undefined
  readonly #proxy: OutgoingProxy | undefined
  readonly #transport: HttpTransport
  readonly #bodyBytesMax: number

  /** @param proxy  default: all calls go directly to their servers */
  constructor(host: ClientHost, proxy?: OutgoingProxyOptions, limits: ClientLimits = {}) {
    this.#host = host
    const { calls, lookup } = host as Partial<NodeHost>
    this.#calls = calls
    this.#transport = new HttpTransport(host.clock, limits.idleMs, lookup)
    this.#bodyBytesMax = limits.bodyBytesMax ?? bodyBytesMax
    this.#proxy = proxy && new OutgoingProxy(proxy, lookup)
  }

  /**
   * Resolves with a response of any status. It does not follow redirects.
   * @param onBodyBytes  only for shipped plugins
   * @throws {Error} if the service is unreachable or times out, or if its body exceeds 1 MiB
   * @throws {Refusal} with 503 if the worker has too many calls open to the service, or if `signal` aborts
   */
  async send(call: HttpCall, onBodyBytes?: Exchange['onBodyBytes']): Promise<HttpResult> {
    const send = () => this.#send(call, onBodyBytes)
    return this.#calls ? this.#calls.run(call.url.host, send) : send()
  }

  /** Calls in flight fail. */
  close(): void {
    this.#transport.close()
  }

  async #send(call: HttpCall, onBodyBytes: Exchange['onBodyBytes']): Promise<HttpResult> {
    const { url, method = 'GET', isRepeatable = repeatableMethods.has(method.toUpperCase()) } = call
    // With a string as the body, Node would encode the headers as UTF-8, too.
    const bytes = typeof call.body === 'string' ? Buffer.from(call.body) : call.body
    const headers = bytes?.length ? withLength(call.headers, bytes.length) : call.headers
    const isEncrypted = url.protocol === 'https:'
    const proxy = this.#proxy?.serves(url) ? this.#proxy : undefined
    const proxyOptions = isEncrypted ? undefined : proxy?.forwarding(url, headers)
    const { head, body } = await this.#transport.send({
      request: { ...urlToHttpOptions(url), method, headers, maxHeaderSize: headBytesMax, ...proxyOptions },
      body: bytes,
      tls: isEncrypted ? this.#trustFor(call) : undefined,
      tunnel: isEncrypted ? proxy : undefined,
      isRepeatable,
      keepsAlive: call.keepsAlive ?? true,
      signal: call.signal,
      timeout: { totalMs: call.timeoutMs },
      bodyBytesMax: this.#bodyBytesMax,
      onBodyBytes,
    })
    return { status: head.statusCode as number, headers: head.headersDistinct, body }
  }

  #trustFor({ skipsVerification }: HttpCall) {
    return skipsVerification ? { rejectUnauthorized: false } : { secureContext: trustedContext(this.#host) }
  }
}

/**
 * Node sends the body of a GET or DELETE without a length, so the server would read it as the next request.
 */
function withLength(headers: HttpCall['headers'], bytes: number): HttpCall['headers'] {
  const isFramed = Object.keys(headers ?? {}).some((name) =>
    /^(content-length|transfer-encoding)$/i.test(name),
  )
  return isFramed ? headers : { ...headers, 'content-length': String(bytes) }
}
