// Selects the plugins of an API, and those of a consumer on it.
import type { Row } from '../../base/json.ts'
import type { View } from '../../catalog/catalog.ts'
import { lookupBy } from '../../model/tables/define.ts'
import { andThen } from '../../plugins/api/plugin.ts'
import { type Chain, emptyChain, type PluginChains } from '../../proxy/pipeline/plugin-chains.ts'
import { plugin as pluginEntity } from '../entities/plugin.ts'

const byApi = lookupBy(pluginEntity, 'api_id')
const byConsumer = lookupBy(pluginEntity, 'consumer_id')

export class ApiPlugins {
  readonly #chains: PluginChains
  /** Chains of consumers, by API id. */
  readonly #consumerChains = new WeakMap<readonly Row[], Map<string, Chain>>()

  constructor(chains: PluginChains) {
    this.#chains = chains
  }

  /**
   * Returns the plugins for an API, including those for all APIs. The promise rejects if the lookup fails.
   */
  chainFor(view: View, api: Row): Chain | Promise<Chain> {
    const rows = view.many(pluginEntity, byApi, api.id as string, null)
    return andThen(rows, (rows) => this.#chains.chainOf(rows, selectRows))
  }

  /** As `Match.consumerPlugins`. */
  chainForConsumer(view: View, api: Row, consumer: Row, apiChain: Chain): Chain | Promise<Chain> {
    const rows = view.many(pluginEntity, byConsumer, consumer.id as string)
    return andThen(rows, (rows) => {
      if (rows.length === 0) return apiChain
      const { steps, unusable } = this.#consumerChain(rows, api.id as string)
      const consumerSteps = steps.filter(({ plugin }) => plugin.perConsumer)
      if (consumerSteps.length === 0) return unusable === undefined ? apiChain : { ...apiChain, unusable }
      const replaced = new Set(consumerSteps.map(({ order }) => order))
      const rest = apiChain.steps.filter(({ order }) => !replaced.has(order))
      return { steps: [...rest, ...consumerSteps].sort((a, b) => a.order - b.order), unusable }
    })
  }

  /** Cached by API: a consumer can have plugins on many of them. */
  #consumerChain(rows: readonly Row[], apiId: string): Chain {
    const chains = this.#consumerChains.get(rows) ?? new Map<string, Chain>()
    this.#consumerChains.set(rows, chains)
    const known = chains.get(apiId)
    if (known) return known
    const rowsForApi = rows.filter(({ api_id }) => api_id == null || api_id === apiId)
    const chain = rowsForApi.length === 0 ? emptyChain : this.#chains.chainOf(rowsForApi, selectRows)
    chains.set(apiId, chain)
    return chain
  }
}

/** Selects the row of each plugin: the API's own if it is enabled, else the one for all APIs. */
function selectRows(rows: readonly Row[]): Iterable<Row> {
  const chosen = new Map<string, Row>()
  for (const row of rows) {
    const name = String(row.name)
    if (row.enabled === true && chosen.get(name)?.api_id == null) chosen.set(name, row)
  }
  return chosen.values()
}
