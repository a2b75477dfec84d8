// Sends the requests of a plugin to another service, such as an identity provider, over persistent connections.

import { urlToHttpOptions } from 'node:url'
import type { OutgoingProxyOptions, PluginHost } from '../plugin-api/host.ts'
import { HttpTransport, repeatableMethods } from './http-transport.ts'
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
   * True sends the call once more if the service closes a reused connection without a response, although the service
   * may have read the call. Default: true for GET, HEAD and OPTIONS.
   */
  readonly isRepeatable?: boolean
}

export interface HttpResult {
  readonly status: number
  /** All values by their name in lower case. */
  readonly headers: Readonly<Record<string, readonly string[] | undefined>>
  readonly body: Buffer
}

type ClientHost = Pick<PluginHost, 'clock' | 'authorities'>

const bodyBytesMax = 1024 * 1024

/** Tokens and the cookies of a session can exceed the 16 KiB that node:http allows. */
const headBytesMax = 64 * 1024

export class HttpClient {
  readonly #host: ClientHost
  readonly #proxy: OutgoingProxy | undefined
  readonly #transport: HttpTransport

  /** @param proxy  default: all calls go directly to their servers */
  constructor(host: ClientHost, proxy?: OutgoingProxyOptions) {
    this.#host = host
    this.#transport = new HttpTransport(host.clock)
    this.#proxy = proxy && new OutgoingProxy(proxy)
  }

  /**
   * Resolves with a response of any status. It does not follow redirects.
   * @throws {Error} if the service is away or late, or if its body exceeds 1 MiB
   */
  async send(call: HttpCall): Promise<HttpResult> {
    const { url, method = 'GET', isRepeatable = repeatableMethods.has(method.toUpperCase()) } = call
    // With a text as body, Node would encode the headers as UTF-8, too.
    const bytes = typeof call.body === 'string' ? Buffer.from(call.body) : call.body
    const headers = bytes?.length ? withLength(call.headers, bytes.length) : call.headers
    const isEncrypted = url.protocol === 'https:'
    const proxy = this.#proxy?.serves(url) ? this.#proxy : undefined
    const detour = isEncrypted ? undefined : proxy?.forwarding(url, headers)
    const { head, body } = await this.#transport.send({
      request: { ...urlToHttpOptions(url), method, headers, maxHeaderSize: headBytesMax, ...detour },
      body: bytes,
      tls: isEncrypted ? this.#trustFor(call) : undefined,
      tunnel: isEncrypted ? proxy : undefined,
      isRepeatable,
      timeout: { totalMs: call.timeoutMs },
      bodyBytesMax,
    })
    return { status: head.statusCode as number, headers: head.headersDistinct, body }
  }

  /** Calls that are under way fail. */
  close(): void {
    this.#transport.close()
  }

  #trustFor({ skipsVerification }: HttpCall) {
    return skipsVerification ? { rejectUnauthorized: false } : { secureContext: trustedContext(this.#host) }
  }
}

/** Node sends the body of a GET or DELETE without a length, so the server would take it for the next request. */
function withLength(headers: HttpCall['headers'], bytes: number): HttpCall['headers'] {
  const isFramed = Object.keys(headers ?? {}).some((name) =>
    /^(content-length|transfer-encoding)$/i.test(name),
  )
  return isFramed ? headers : { ...headers, 'content-length': String(bytes) }
}
