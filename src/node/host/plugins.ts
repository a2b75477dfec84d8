// Loads plugins for a node, and lists their entities.
import { dirname } from 'node:path'
import { coreEntities } from '../../kong08/entities/entities.ts'
import { plugin } from '../../kong08/entities/plugin.ts'
import { kong08Plugins } from '../../kong08/plugins/plugins.ts'
import type { PluginType } from '../../model/entities/plugins.ts'
import { gatewayTables } from '../../model/stored.ts'
import type { Plugin } from '../../plugin-api/plugin.ts'
import { pluginTypeOf } from '../../plugin-api/plugin-type.ts'
import {
  gatewayPlugins,
  loadPlugins as load,
  type PluginVersions,
  pluginFolders,
  storedEntities,
  versionsOf,
} from '../../plugins/plugins.ts'
import type { Store } from '../../store/store.ts'
import type { Table } from '../../tables/define.ts'

/** Relative paths in `custom_plugins` start at the configuration file. */
export function pluginDirOf(configPath: string | undefined): string {
  return configPath === undefined ? process.cwd() : dirname(configPath)
}

/**
 * Loads the plugins for APIs: shipped and custom ones.
 * @throws {TroopError} with the name of a missing or broken one
 */
export function loadPlugins(
  custom: readonly string[],
  configPath: string | undefined,
  versions?: PluginVersions,
): Promise<readonly Plugin[]> {
  return load(kong08Plugins, custom, pluginDirOf(configPath), versions)
}

export interface LoadedPlugins {
  /** For APIs: shipped and custom ones. */
  readonly plugins: readonly Plugin[]
  /** The entries of `custom_plugins` that have loaded. */
  readonly custom: readonly string[]
  /** The errors of the other entries. */
  readonly failures: ReadonlyMap<string, unknown>
}

/** Like `loadPlugins`, but goes on after a plugin that is missing or broken. */
export async function loadUsablePlugins(
  wanted: readonly string[],
  configPath: string | undefined,
  versions: PluginVersions,
): Promise<LoadedPlugins> {
  let plugins = kong08Plugins
  const custom: string[] = []
  const failures = new Map<string, unknown>()
  for (const name of wanted) {
    try {
      plugins = await loadPlugins([...custom, name], configPath, versions)
      custom.push(name)
    } catch (error) {
      failures.set(name, error)
    }
  }
  return { plugins, custom, failures }
}

/** Identifies the code of custom plugins, so that all threads load the same. */
export function pluginVersions(
  custom: readonly string[],
  configPath: string | undefined,
): Promise<PluginVersions> {
  return versionsOf(custom, pluginDirOf(configPath))
}

export function foldersOfPlugins(
  custom: readonly string[],
  configPath: string | undefined,
): Promise<readonly string[]> {
  return pluginFolders(custom, pluginDirOf(configPath))
}

/** Reason why a plugin can't have this name; undefined if it can. */
export function nameFault(name: string): string | undefined {
  if (!/^[a-z0-9-]+$/.test(name)) return 'it has more than lower-case letters, digits and -'
  return kong08Plugins.some((plugin) => plugin.name === name) ? 'Troop has one of that name' : undefined
}

/**
 * Returns the plugins for routes and services.
 * @param plugins  plugins for APIs. Custom plugins are for routes, too, unless a shipped plugin has the same name.
 */
export function routePlugins(plugins: readonly Plugin[]): readonly Plugin[] {
  const names = new Set([...kong08Plugins, ...gatewayPlugins].map(({ name }) => name))
  return [...gatewayPlugins, ...plugins.filter(({ name }) => !names.has(name))]
}

/** Returns what the model has to know of them. */
export function pluginTypes(plugins: readonly Plugin[]): readonly PluginType[] {
  return routePlugins(plugins).map(pluginTypeOf)
}

/** Entities of both models and of plugins. */
export function entitiesOf(plugins: readonly Plugin[]): readonly Table[] {
  return [...coreEntities, ...storedEntities, ...plugins.flatMap(({ entities }) => entities)]
}

/** Returns the names of plugins that the datastore has configurations of, and that are not among `plugins`. */
export async function findMissingPlugins(plugins: readonly Plugin[], store: Store): Promise<string[]> {
  const missingIn = async (entity: Table, loaded: readonly Plugin[]) => {
    const configured = await store.distinct(entity, 'name')
    return configured.filter((name) => !loaded.some((plugin) => plugin.name === name))
  }
  const ofApis = await missingIn(plugin, plugins)
  const ofRoutes = await missingIn(gatewayTables.plugins, routePlugins(plugins))
  return [...new Set([...ofApis, ...ofRoutes])]
}
