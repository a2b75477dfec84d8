// Sends the calls of cloud functions. Each configuration can have its own proxy and idle time.
import QuickLRU from 'quick-lru'
import { timerMsMax } from '../../../base/clock.ts'
import type { NodeHost } from '../../api/shipped.ts'
import { type HttpCall, HttpClient, type HttpResult } from '../http/http-client.ts'

export interface ConnectionConfig {
  readonly timeout: number | null
  readonly keepalive: number | null
  readonly proxy_url?: string | null
}

/** A response is held whole. Lambda returns at most 6 MiB. */
const bodyBytesMax = 16 * 1024 * 1024

/** Far more than the proxies and idle times in use. A dropped client's connections end when they are idle. */
const clientsMax = 100

/** Kong's sockets have this timeout and this idle time unless they are given a positive one. */
const usualMs = 60_000

export class FunctionClient {
  readonly #host: NodeHost
  readonly #clients = new QuickLRU<string, HttpClient>({ maxSize: clientsMax })

  constructor(host: NodeHost) {
    this.#host = host
  }

  /** Resolves and throws as `HttpClient.send` does. */
  send(call: Omit<HttpCall, 'timeoutMs'>, config: ConnectionConfig): Promise<HttpResult> {
    // A function can have effects and costs with any method, so not even a GET is sent twice.
    return this.#clientFor(config).send({ ...call, isRepeatable: false, timeoutMs: delayOf(config.timeout) })
  }

  close(): void {
    for (const client of this.#clients.values()) client.close()
  }

  #clientFor({ keepalive, proxy_url: url }: ConnectionConfig): HttpClient {
    const key = `${keepalive} ${url}`
    const known = this.#clients.get(key)
    if (known) return known
    const proxy = url ? { url, exceptions: [] } : undefined
    const client = new HttpClient(this.#host, proxy, { idleMs: delayOf(keepalive), bodyBytesMax })
    this.#clients.set(key, client)
    return client
  }
}

function delayOf(ms: number | null): number {
  return ms !== null && ms > 0 ? Math.min(ms, timerMsMax) : usualMs
}
