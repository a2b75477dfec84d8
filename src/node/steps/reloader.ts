// Reads the settings, certificates and plugins again, and hands them to the parts of a node that serves.
import { isDeepStrictEqual } from 'node:util'
import type { Plugin } from '../../plugins/api/plugin.ts'
import {
  type Config,
  changedSettings,
  loadConfig,
  reloadedConfig,
  rotatedConfig,
} from '../../settings/config.ts'
import type { SettingName } from '../../settings/settings.ts'
import { templateSettings } from '../../settings/template-files.ts'
import type { Reloaded } from '../control/control.ts'
import { migrateDatastore } from '../host/datastore.ts'
import { LookupsChanged, PluginMissing } from '../host/errors.ts'
import {
  entitiesOf,
  findMissingPlugins,
  loadUsablePlugins,
  logServerWarnings,
  logSharedNames,
  namesWithAllConfigs,
} from '../host/plugins.ts'
import type { FeatureNode } from './feature.ts'
import type { Reloading } from './later-parts.ts'
import { type NodeSetup, readListenerSetup, retentionOf, withPlugins } from './node-setup.ts'
import { statusSourcesOf } from './readiness.ts'

export class Reloader implements Reloading {
  readonly #node: FeatureNode
  /** Reloads run one after the other. */
  #latest: Promise<unknown> = Promise.resolve()

  constructor(node: FeatureNode) {
    this.#node = node
  }

  get config(): Config {
    return this.#node.setup.config
  }

  reload(): Promise<Reloaded> {
    const reloaded = this.#latest.then(() => this.#reloadNow())
    this.#latest = reloaded.catch(() => undefined)
    return reloaded
  }

  async #reloadNow(): Promise<Reloaded> {
    const { options, setup, services } = this.#node
    const before = setup.config
    const { config: fromFile } = await loadConfig({
      path: options.configPath,
      env: options.env ?? process.env,
    })
    const next = await this.#read(reloadedConfig(setup.config, fromFile))
    logServerWarnings(services.logger.scope('node'), next.plugins, fromFile)
    if (!isDeepStrictEqual(next.plugins, setup.plugins)) await this.#prepareFor(next.plugins)
    await this.#reloadWorkers(next)
    // A secret that was removed from its file during the reload must not come back.
    if (setup.config !== before) next.config = (await rotatedConfig(next.config)).config
    const changed = { ...changedSettings(before, fromFile), plugins: changedPlugins(setup, next) }
    changed.applied.push(...changedFiles(setup, next).filter((name) => !changed.applied.includes(name)))
    logSharedNames(services.logger.scope('node'), next.plugins, setup.plugins)
    Object.assign(setup, next)
    this.#applyToParts()
    await Promise.all(this.#node.features.parts.map((part) => part.reload?.()))
    await this.#node.linkCertificates?.refresh()
    services.logger.scope('node').info('reloaded', changed)
    return changed
  }

  /** @throws the error of a plugin that cannot be loaded, unless the node runs without it already */
  async #read(config: Config): Promise<NodeSetup> {
    const { options, setup } = this.#node
    const read = await readListenerSetup(config, this.#node)
    await this.#node.linkCertificates?.check(config)
    const loaded = await loadUsablePlugins(config, options.configPath, read.proxy.pluginVersions)
    for (const [name, error] of loaded.failures) if (!setup.pluginFailures.has(name)) throw error
    return withPlugins(read, loaded)
  }

  /**
   * Migrates tables of new plugins, and checks that their Admin routes are free and that no plugin in use is
   * removed.
   */
  async #prepareFor(plugins: readonly Plugin[]): Promise<void> {
    const { agent, laterParts: newValues, datastore, services, setup } = this.#node
    const differing = agent.catalog.findChangedLookups(entitiesOf(plugins))
    if (differing !== undefined) throw new LookupsChanged(differing)
    newValues.admins?.check(plugins)
    if (datastore.database) await migrateDatastore(datastore.database, plugins, services, () => undefined)
    else await datastore.requireSchema(plugins)
    const missing = await findMissingPlugins(plugins, agent.store)
    const dropped = setup.plugins.find(({ name }) => missing.includes(name))
    if (dropped) throw new PluginMissing(dropped.name, plugins)
    agent.catalog.addEntities(entitiesOf(plugins))
    await agent.catalog.addNames(namesWithAllConfigs(plugins))
  }

  async #reloadWorkers({ plugins, proxy }: NodeSetup): Promise<void> {
    const { features, workers } = this.#node
    try {
      for (const part of features.parts) await part.prepareReload?.(plugins)
      await workers.reload(proxy)
    } catch (error) {
      await Promise.all(features.parts.map((part) => part.onReloadFailed?.()))
      throw error
    }
  }

  #applyToParts(): void {
    const node = this.#node
    const { config } = node.setup
    node.datastore.applySecrets(config)
    node.agent.cluster.onKeysChanged()
    node.resolver.expireAll()
    node.agent.pruner.setRetention(retentionOf(config))
    node.workers.setStallLimit(config.worker_timeout)
    node.laterParts.admins?.reload()
    node.statusListener.serve(statusSourcesOf(node))
  }
}

/** Returns the custom plugins with changed code. */
function changedPlugins(before: NodeSetup, after: NodeSetup): string[] {
  const [oldValues, newValues] = [before.proxy.pluginVersions, after.proxy.pluginVersions]
  return Object.keys(newValues).filter((name) => name in oldValues && oldValues[name] !== newValues[name])
}

/** Returns the settings whose files have changed, even if their paths have not. */
function changedFiles(before: NodeSetup, after: NodeSetup): SettingName[] {
  const [oldValues, newValues] = [filesOf(before), filesOf(after)]
  return (Object.keys(newValues) as SettingName[]).filter((name) => oldValues[name] !== newValues[name])
}

/** Returns the contents of the files that the settings refer to. */
function filesOf({ proxy, adminPair }: NodeSetup): Partial<Record<SettingName, string | undefined>> {
  return {
    ssl_cert_path: proxy.pair.certificate,
    ssl_key_path: proxy.pair.key,
    ssl_client_certificate: proxy.clientVerification?.authorities.join('') || undefined,
    'proxy.upstream_certificate_authority': proxy.upstreamTls.authorities,
    admin_api_ssl_cert_path: adminPair?.certificate,
    admin_api_ssl_key_path: adminPair?.key,
    ...Object.fromEntries(templateSettings.map(([name, type]) => [name, proxy.errorTemplates?.texts[type]])),
  }
}
