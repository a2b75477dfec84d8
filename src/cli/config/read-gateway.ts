import type { GatewayFiles, ReadOptions } from '../../admin/declarative/declarative.ts'
import type { NamedFile } from '../../admin/declarative/reading/input-files.ts'
import { systemClock } from '../../base/clock.ts'
import { systemRandom } from '../../base/random.ts'
import type { GatewayModel } from '../../model/model.ts'
import type { LoadedPlugins } from '../../node/host/plugins.ts'
import type { LoadedConfig } from '../../settings/config.ts'

/** Files, with the model and the plugins that they were read with. */
export interface ReadGateway extends GatewayFiles, Pick<LoadedPlugins, 'plugins'> {
  readonly model: GatewayModel
}

/**
 * Reads files without a node. Imports the model and the plugins, which takes most of the time.
 */
export async function readGateway(
  files: readonly NamedFile[],
  { config, path }: LoadedConfig,
  options: Pick<ReadOptions, 'fillsAll' | 'keepsUnsafe'>,
): Promise<ReadGateway> {
  const [file, { GatewayModel }, { loadConfiguredPlugins, pluginTypes }] = await Promise.all([
    import('../../admin/declarative/declarative.ts'),
    import('../../model/model.ts'),
    import('../../node/host/plugins.ts'),
  ])
  const plugins = await loadConfiguredPlugins(config, path)
  // The files that plugins read are on the machines of the nodes.
  const types = pluginTypes(plugins).map(({ checkFiles: _, ...type }) => type)
  const model = new GatewayModel({ plugins: types, clock: systemClock, random: systemRandom })
  return {
    ...(await file.readGateway(files, { model, environment: process.env, ...options })),
    model,
    plugins,
  }
}
