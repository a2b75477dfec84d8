// All enabled configurations of one plugin, in every scope, as its phases would get them.
import { byCreation } from '../../../catalog/apply.ts'
import type { ConfigList, ConfigSource } from '../../../plugins/api/shipped.ts'
import type { PluginChains } from '../../pipeline/plugin-chains.ts'
import type { RouteTables } from './route-tables.ts'

/** @param retired  when this resolves, the listeners are removed */
export function configSource(
  name: string,
  tables: RouteTables,
  chains: PluginChains,
  retired: Promise<void>,
): ConfigSource {
  let revision: number | undefined
  let versions: readonly unknown[] = []
  let list: ConfigList
  return {
    read() {
      if (revision === tables.revision) return list
      revision = tables.revision
      const { plugins, consumerPlugins, vaults } = tables
      const current = [plugins.versionOf(name), consumerPlugins.versionOf(name), vaults.version]
      if (current.every((version, i) => version === versions[i])) return list
      versions = current
      const rows = [...plugins.named(name), ...consumerPlugins.named(name)]
      const enabled = rows.filter((row) => row.enabled !== false).sort(byCreation)
      const { steps, unusable } = chains.buildChain(enabled, vaults)
      list = { configs: steps.map(({ config }) => config), unusable }
      return list
    },
    watch(listener) {
      tables.listeners.add(listener)
      void retired.then(() => tables.listeners.delete(listener))
    },
  }
}
