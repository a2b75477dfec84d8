// The HTTP clients of a plugin whose configurations each choose their own proxy and limits.
import QuickLRU from 'quick-lru'
import { type ClientHost, type ClientLimits, HttpClient } from './http-client.ts'

/** Far more than the proxies and limits in use. A dropped client's connections close when they are idle. */
const clientsMax = 100

export class ClientCache {
  readonly #host: ClientHost
  readonly #clients = new QuickLRU<string, HttpClient>({ maxSize: clientsMax })

  constructor(host: ClientHost) {
    this.#host = host
  }

  /** @param proxyUrl  without it, the client connects directly */
  get(proxyUrl: string | null | undefined, limits: ClientLimits = {}): HttpClient {
    const key = `${limits.idleMs} ${limits.bodyBytesMax} ${proxyUrl}`
    const known = this.#clients.get(key)
    if (known) return known
    const client = new HttpClient(
      this.#host,
      proxyUrl ? { url: proxyUrl, exceptions: [] } : undefined,
      limits,
    )
    this.#clients.set(key, client)
    return client
  }

  close(): void {
    for (const client of this.#clients.values()) client.close()
  }
}
