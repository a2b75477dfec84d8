// Finds the nodes that cannot run a row. Their plugins come from their announcements. The values of vaults
// change without notice, so the nodes are asked for these.
import { z } from 'zod'
import type { Row } from '../../base/json.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { QueryHandlers } from '../../cluster/cluster-query.ts'
import type { Announcement, ProxyingNode } from '../../cluster/membership/registry.ts'
import { QueryDefinition } from '../../cluster/query-definition.ts'
import type { WrittenRow } from '../../datastore/rows/store.ts'
import { plugin as apiPlugin } from '../../kong08/entities/plugin.ts'
import { kong08Plugins } from '../../kong08/plugins/plugins.ts'
import {
  type NodeAbilities,
  needsOf,
  PluginUnavailable,
  type RowNeeds,
  type UnmetNeed,
} from '../../model/row-needs.ts'
import { readReference, type VaultSources } from '../../model/secrets/vault-values.ts'
import { gatewayTables } from '../../model/stored.ts'
import type { Table } from '../../model/tables/define.ts'
import { forRoutes, isReplaceable } from '../../node/host/plugins.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import { serverOf } from '../../plugins/api/plugin-server.ts'
import { gatewayPlugins } from '../../plugins/shipped/plugins.ts'
import type { Config } from '../../settings/config.ts'
import { servesTraffic } from '../../settings/roles.ts'

export interface ClusterAbilitiesDeps {
  readonly cluster: Pick<Cluster, 'ask'>
  readonly readProxying: () => Promise<readonly ProxyingNode[]>
  /** Returns this node's plugins. */
  readonly plugins: () => readonly Plugin[]
  readonly answerLimitMs: () => number
}

const references = z.array(z.string())
const vaultRows = z.array(z.looseObject({})).readonly()
/** A node without a proxy does not know this question. */
const question = new QueryDefinition(
  'unresolved-references',
  z.object({ references, vaults: vaultRows }),
  references,
)

/** A node answers with the plugins of its servers that are down. */
export const downPluginsQuestion = new QueryDefinition('down-plugins', z.object({}), z.array(z.string()))

/** Further references of a plan are not checked, so that the question fits into a frame. */
const referencesMax = 1000
/** This many names leave room for the rest of a warning in its header. */
const namedMax = 3

export class ClusterAbilities implements NodeAbilities {
  readonly #deps: ClusterAbilitiesDeps

  constructor(deps: ClusterAbilitiesDeps) {
    this.#deps = deps
  }

  async findUnmet(needs: RowNeeds): Promise<UnmetNeed[]> {
    const own = customNames(this.#deps.plugins())
    const [nodes, unresolved, down] = await Promise.all([
      mayBeCustom(needs, own).length > 0 ? this.#deps.readProxying() : [],
      needs.references.length > 0 ? this.#askForReferences(needs) : [],
      this.#askForServers(needs),
    ])
    return [...findLacking(needs, nodes, own), ...unresolved, ...down]
  }

  async pluginCheckOptions({ name: table }: Table) {
    const hasPlugins = table === gatewayTables.plugins.name || table === apiPlugin.name
    // A node writes only plugins that it has itself.
    const own = hasPlugins ? customNames(this.#deps.plugins()) : []
    if (own.length === 0) return {}
    const nodes = await this.#deps.readProxying()
    return {
      beforeCommit(rows: readonly WrittenRow[]) {
        const unmet = findLacking(needsOf(rows, table), nodes, own)
        const refused = unmet.find(({ code }) => code === 'plugin-unavailable')
        if (refused) throw new PluginUnavailable(refused.message)
      },
    }
  }

  async #askForServers(needs: RowNeeds): Promise<UnmetNeed[]> {
    const served = this.#deps.plugins().filter((one) => serverOf(one) && needs.plugins.includes(one.name))
    if (served.length === 0) return []
    const options = { isReport: true, limitMs: this.#deps.answerLimitMs() }
    const replies = await downPluginsQuestion.queryAll(this.#deps.cluster, {}, options)
    return served.flatMap(({ name: plugin }) => {
      const nodes = [...replies].filter(([, down]) => down?.includes(plugin)).map(([name]) => ({ name }))
      if (nodes.length === 0) return []
      const message = `the server for the plugin ${plugin} is down on ${listNames(nodes)}`
      return {
        code: 'plugin-server-down',
        message,
        hint: 'its requests receive a 503 there; run troop status for the reason',
      }
    })
  }

  async #askForReferences(needs: RowNeeds): Promise<UnmetNeed[]> {
    const asked = { references: needs.references.slice(0, referencesMax), vaults: needs.vaults }
    const options = { isReport: true, limitMs: this.#deps.answerLimitMs() }
    const replies = await question.queryAll(this.#deps.cluster, asked, options)
    const answers = [...replies].map(([name, unresolved]) => ({ name, unresolved: new Set(unresolved) }))
    return asked.references.flatMap((reference) => {
      const lacking = answers.filter(({ unresolved }) => unresolved.has(reference))
      if (lacking.length === 0) return []
      const message = `${reference} has no value on ${listNames(lacking)}`
      return { code: 'reference-unresolved', message, hint: 'provide the variable or file on every node' }
    })
  }
}

/** Shipped plugins are left out: a row of one is refused while a node is too old to have it. */
export function announcementOf(setup: { config: Config; plugins: readonly Plugin[] }): Announcement {
  return { proxies: servesTraffic(setup.config), plugins: customNames(setup.plugins) }
}

export function referenceAnswers(
  storedVaults: () => readonly Row[],
  sources: () => VaultSources,
): QueryHandlers {
  return question.handleWith((asked) => {
    const vaults = [...(asked.vaults as Row[]), ...storedVaults()]
    const findVault = (prefix: string) => vaults.find((vault) => vault.prefix === prefix)
    return asked.references.filter((one) => !readReference(one, findVault, process.env, sources()).value)
  })
}

/** @param own  the names of this node's custom plugins */
function findLacking(needs: RowNeeds, nodes: readonly ProxyingNode[], own: readonly string[]): UnmetNeed[] {
  return mayBeCustom(needs, own).flatMap((plugin) => {
    const isShipped = findShipped(needs, plugin) !== undefined
    const isReplaced = own.includes(plugin) || nodes.some(({ plugins }) => plugins?.includes(plugin))
    if (isShipped && !isReplaced) return []
    const lacking = nodes.filter(({ plugins }) => plugins && !plugins.includes(plugin))
    if (lacking.length === 0) return []
    const isAll = lacking.length === nodes.length
    const share = isAll ? 'all proxy nodes' : `${lacking.length} of ${nodes.length} proxy nodes`
    const effect = isShipped
      ? 'get 503 there, or use the built-in plugin if the fields match its schema,'
      : 'get 503 there'
    return {
      code: isAll ? 'plugin-unavailable' : 'plugin-lacking',
      message: `the ${isShipped ? 'custom ' : ''}plugin ${plugin} is missing on ${share}: ${listNames(lacking)}`,
      hint: `its requests ${effect} until you add it to custom_plugins and reload`,
    }
  })
}

function mayBeCustom(needs: RowNeeds, own: readonly string[]): string[] {
  return needs.plugins.filter((name) => {
    const shipped = findShipped(needs, name)
    return !shipped || isReplaceable(shipped) || (needs.table !== apiPlugin.name && own.includes(name))
  })
}

function findShipped({ table }: RowNeeds, name: string): Plugin | undefined {
  return (table === apiPlugin.name ? kong08Plugins : gatewayPlugins).find((plugin) => plugin.name === name)
}

function customNames(plugins: readonly Plugin[]): string[] {
  return plugins.filter((plugin) => !kong08Plugins.includes(plugin)).map((entry) => forRoutes(entry).name)
}

function listNames(nodes: readonly { readonly name: string }[]): string {
  const names = nodes.slice(0, namedMax).map(({ name }) => name)
  return `${names.join(', ')}${nodes.length > namedMax ? ` and ${nodes.length - namedMax} more` : ''}`
}
