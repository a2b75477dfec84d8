// Chooses the certificate for a TLS client's server name (SNI), against one consistent version of the
// configuration. It is the matching certificate if there is one, and otherwise the listener's own.
import QuickLRU from 'quick-lru'
import { certificateName } from '../base/net/certificate.ts'
import type { Catalog } from '../catalog/catalog.ts'
import { andThen, type KeyPair } from '../plugins/api/plugin.ts'
import { contextOf, type ServerContext } from './inbound/tls-server.ts'
import type { Routing } from './pipeline/match.ts'

/** The number of cached TLS contexts. Each takes some tens of kB. QuickLRU keeps up to twice as many. */
const contextsMax = 500

/** As with requests, each retry is caused by a change to the rows that were looked up. */
const attemptsMax = 5

export interface SniCertificatesDeps {
  readonly catalog: Catalog
  readonly routing: Routing
}

type Context = ServerContext | undefined

export class SniCertificates {
  readonly #deps: SniCertificatesDeps
  readonly #contexts = new QuickLRU<KeyPair, ServerContext>({ maxSize: contextsMax })

  constructor(deps: SniCertificatesDeps) {
    this.#deps = deps
  }

  /**
   * Returns undefined for the listener's own certificate. Synchronous when the catalog has all rows in
   * memory.
   * @throws {LookupUnavailable} (or rejects with it) when the catalog cannot look up the certificate
   */
  contextFor(serverName: string): Context | Promise<Context> {
    return this.#attempt(serverName, 1)
  }

  #attempt(serverName: string, attempt: number): Context | Promise<Context> {
    const { catalog, routing } = this.#deps
    // Opening the view updates the routing to the latest change, so it comes before the match.
    const view = catalog.view()
    const { revision } = routing
    const match = routing.matchServerName(serverName)
    if (!match) return undefined
    return andThen(match.pair(view), (pair) => {
      if (view.holds() && routing.revision === revision) return pair && this.#contextOf(pair, serverName)
      if (attempt < attemptsMax) return this.#attempt(serverName, attempt + 1)
      throw new Error(`the configuration changes faster than a certificate for ${serverName} could be chosen`)
    })
  }

  #contextOf(pair: KeyPair, serverName: string): ServerContext {
    try {
      const context = this.#contexts.get(pair) ?? contextOf(pair)
      this.#contexts.set(pair, context)
      return context
    } catch (cause) {
      throw new Error(`TLS rejects the certificate ${certificateName(pair)} for ${serverName}`, { cause })
    }
  }
}
