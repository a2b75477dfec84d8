import type { PluginType } from '../../../src/model/entities/plugins.ts'
import { gatewayPlugins } from '../../../src/plugins/shipped/plugins.ts'

/** Adds the entities of the shipped plugins, such as keys and groups, to plugins that a test has defined. */
export function withShippedEntities([first, ...others]: readonly PluginType[]): readonly PluginType[] {
  const entities = gatewayPlugins.flatMap(({ gatewayEntities = [] }) => gatewayEntities)
  return [{ ...(first as PluginType), entities }, ...others]
}
