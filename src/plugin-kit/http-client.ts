// Sends the requests of a plugin to another service, such as an identity provider, over persistent connections.
import type { Agent, ClientRequest, IncomingMessage } from 'node:http'
import https from 'node:https'
import { codeOf } from '../base/errors.ts'
import { http } from '../base/http.ts'
import type { OutgoingProxyOptions, PluginHost } from '../plugin-api/host.ts'
import { OutgoingProxy, TunnelAgent } from './outgoing-proxy.ts'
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

/** Below the 5 seconds after which many servers close an idle connection. */
const idleMs = 4000

export class HttpClient {
  readonly #host: ClientHost
  readonly #proxy: OutgoingProxy | undefined
  /** By protocol, proxy and verification: a connection that was not verified must not serve a call that asks for that. */
  readonly #agents = new Map<string, Agent>()

  /** @param proxy  default: all calls go directly to their servers */
  constructor(host: ClientHost, proxy?: OutgoingProxyOptions) {
    this.#host = host
    this.#proxy = proxy && new OutgoingProxy(proxy)
  }

  /**
   * Resolves with a response of any status. It does not follow redirects.
   * @throws {Error} if the service is away or late, or if its body exceeds 1 MiB
   */
  async send(call: HttpCall): Promise<HttpResult> {
    const late = new AbortController()
    const timer = this.#host.clock.after(call.timeoutMs, () => late.abort())
    try {
      const response = await this.#responseTo(call, late.signal)
      return {
        status: response.statusCode as number,
        headers: response.headersDistinct,
        body: await bodyOf(response),
      }
    } catch (error) {
      throw late.signal.aborted ? new Error(`no answer within ${call.timeoutMs} ms`) : error
    } finally {
      timer.cancel()
    }
  }

  /** Calls that are under way fail. */
  close(): void {
    for (const agent of this.#agents.values()) agent.destroy()
  }

  async #responseTo(call: HttpCall, signal: AbortSignal): Promise<IncomingMessage> {
    const { url, method = 'GET', headers, body } = call
    const { request: open } = url.protocol === 'https:' ? https : http
    const proxy = this.#proxy?.serves(url) ? this.#proxy : undefined
    const detour =
      proxy && (url.protocol === 'https:' ? { tunnelSignal: signal } : proxy.forwarding(url, headers))
    const agent = this.#agentFor(call, proxy)
    const options = { method, headers, signal, agent, maxHeaderSize: headBytesMax, ...detour }
    for (;;) {
      const request = open(url, options).end(body)
      try {
        return await headOf(request)
      } catch (error) {
        // The service can close an idle connection just as it is reused; it hardly ever has read the request then.
        const isClosed = codeOf(error) === 'ECONNRESET' || codeOf(error) === 'EPIPE'
        if (!isClosed || !request.reusedSocket) throw error
      }
    }
  }

  #agentFor({ url, skipsVerification = false }: HttpCall, proxy: OutgoingProxy | undefined): Agent {
    const key = `${url.protocol}${proxy !== undefined}${skipsVerification}`
    const agent = this.#agents.get(key) ?? this.#newAgent(url, skipsVerification, proxy)
    this.#agents.set(key, agent)
    return agent
  }

  #newAgent({ protocol }: URL, skipsVerification: boolean, proxy: OutgoingProxy | undefined): Agent {
    const pooling = { keepAlive: true, timeout: idleMs }
    if (protocol !== 'https:') return new http.Agent(pooling)
    const trust = skipsVerification
      ? { rejectUnauthorized: false }
      : { secureContext: trustedContext(this.#host) }
    const options = { ...pooling, ...trust }
    return proxy ? new TunnelAgent(proxy, options) : new https.Agent(options)
  }
}

function headOf(request: ClientRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request.on('response', resolve).on('error', reject)
    request.on('close', () => reject(new Error('the connection was closed without a response')))
  })
}

async function bodyOf(response: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of response) {
    bytes += chunk.length
    if (bytes > bodyBytesMax) throw new Error(`the response exceeds ${bodyBytesMax} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}
