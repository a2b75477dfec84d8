// The node's cache as shown by `/cache`.

import type { Json, Row } from '../../base/json.ts'
import type { AgentCatalog } from '../../catalog/agent-catalog.ts'
import { api } from '../entities/api.ts'
import { kongCacheValue, parsePluginKey } from '../plugin-keys.ts'
import type { ApiCache } from './api-table.ts'

/** Kong 0.8 caches the table of all APIs under this key, from the first request on. */
const allApisKey = 'ALL_APIS_BY_DIC'

/**
 * Troop always has its router. But clients of 0.8 wait until the table disappears and returns. So after a
 * change of the APIs, a purge, or the deletion of its key, it is hidden until the next routed request.
 */
export class CacheView implements ApiCache {
  readonly #catalog: AgentCatalog
  readonly #routed: () => number
  #routedBefore = 0

  /** @param routed  number of requests that this node has routed */
  constructor(catalog: AgentCatalog, routed: () => number) {
    this.#catalog = catalog
    this.#routed = routed
    catalog.attach({
      receive: (message) => {
        const isChanged =
          message.kind === 'changes' && message.patches.some(({ entity }) => entity === api.name)
        if (isChanged || message.kind === 'snapshot' || message.kind === 'purge') this.#hideApis()
      },
    })
  }

  /** Accepts the plugin keys of Kong 0.8, too. */
  async read(key: string): Promise<Json | undefined> {
    const plugin = parsePluginKey(key)
    const cached = plugin?.key ?? key
    const value = this.#catalog.read(cached) ?? (await this.#catalog.readInWorkers(cached))
    return plugin && value !== undefined ? kongCacheValue(value as readonly Row[], plugin) : value
  }

  apis(): readonly Row[] | undefined {
    return this.#routed() > this.#routedBefore ? this.#catalog.rows(api) : undefined
  }

  drop(key: string): void {
    if (key === allApisKey) this.#hideApis()
    else this.#catalog.dropKey(parsePluginKey(key)?.key ?? key)
  }

  purge(): void {
    this.#catalog.purgeAll()
  }

  #hideApis(): void {
    this.#routedBefore = this.#routed()
  }
}
