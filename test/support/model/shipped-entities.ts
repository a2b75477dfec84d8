import type { PluginType } from '../../../src/model/entities/plugins.ts'
import { gatewayPlugins } from '../../../src/plugins/shipped/plugins.ts'

/** Lets plugins that a test has made up bring the entities of the shipped ones, such as keys and groups. */
export function withShippedEntities([first, ...others]: readonly PluginType[]): readonly PluginType[] {
  const entities = gatewayPlugins.flatMap(({ gatewayEntities = [] }) => gatewayEntities)
  return [{ ...(first as PluginType), entities }, ...others]
}
