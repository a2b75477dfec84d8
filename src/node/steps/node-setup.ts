// The settings, certificates and plugins of a node, which a reload replaces, and the values that follow from
// them.

import type { Retention } from '../../event-log/log-pruner.ts'
import type { KeyPair, Plugin } from '../../plugins/api/plugin.ts'
import { appliedNames, type Config, luaVariablesOf, withoutSecrets } from '../../settings/config.ts'
import { readTemplateFiles } from '../../settings/template-files.ts'
import { keepsCopy } from '../host/applicant.ts'
import { loadClientVerification, loadPair, loadUpstreamAuthorities } from '../host/certificates.ts'
import type { SystemServices } from '../host/datastore.ts'
import { kongConfigurationOf } from '../host/kong-configuration.ts'
import { configuredVersions, type LoadedPlugins, pluginDirOf } from '../host/plugins.ts'
import type { WorkingDir } from '../host/working-dir.ts'
import { adminListeners } from '../listeners/admin-apis.ts'
import type { ProxySetup } from '../workers/worker-protocol.ts'

/** A reload assigns all members, so parts read them at each use. */
export interface NodeSetup extends ListenerSetup {
  plugins: readonly Plugin[]
  /** The errors of custom plugins that this node runs without. */
  pluginFailures: LoadedPlugins['failures']
}

/** The part of the setup that is known before the plugins are loaded. */
export interface ListenerSetup {
  config: Config
  /** As last sent to the workers. */
  proxy: ProxySetup
  /** Undefined without an HTTPS listener. */
  adminPair: KeyPair | undefined
}

interface SetupContext {
  readonly options: { readonly configPath: string | undefined }
  readonly dir: WorkingDir
  readonly services: SystemServices
}

/**
 * Reads the files that the settings refer to.
 * @throws {CertificateUnusable}
 */
export async function readListenerSetup(config: Config, context: SetupContext): Promise<ListenerSetup> {
  const proxy = await readProxySetup(config, context)
  const hasHttps = [...adminListeners(config), ...(config.status_listen ?? [])].some(({ ssl }) => ssl)
  const adminPair = hasHttps
    ? await loadPair('admin_api_ssl', config, context.dir, context.services)
    : undefined
  return { config, proxy, adminPair }
}

async function readProxySetup(config: Config, { options, dir, services }: SetupContext): Promise<ProxySetup> {
  return {
    config: withoutSecrets(config),
    kongConfiguration: kongConfigurationOf(config),
    expectsRoutes: config.kong_env || appliedNames(config).length > 0,
    hasDefaultBodyBudget: config.derived.includes('proxy.body_budget'),
    pair: await loadPair('ssl', config, dir, services),
    clientVerification: await loadClientVerification(config),
    luaVariables: luaVariablesOf(config),
    upstreamTls: {
      authorities: await loadUpstreamAuthorities(config),
      verify: config['proxy.upstream_verify'],
    },
    outgoingProxy: outgoingProxyOf(config),
    errorTemplates: await readErrorTemplates(config, services),
    pluginDir: pluginDirOf(options.configPath),
    pluginVersions: await configuredVersions(config, options.configPath),
  }
}

async function readErrorTemplates(
  config: Config,
  { logger }: SystemServices,
): Promise<ProxySetup['errorTemplates']> {
  const { texts, faults: errors } = await readTemplateFiles(config)
  for (const { property: setting, reason } of errors)
    logger.scope('node').warn('an error template is not used', { setting, reason })
  const defaultType = config.error_default_type
  return Object.keys(texts).length > 0 || defaultType !== 'text/plain' ? { texts, defaultType } : undefined
}

function outgoingProxyOf(config: Config): ProxySetup['outgoingProxy'] {
  const { outgoing_proxy: url, outgoing_proxy_exceptions: exceptions } = config
  return url === undefined ? undefined : { url, exceptions }
}

/** Workers and child processes load the custom plugins that this thread could load. */
export function withPlugins(setup: ListenerSetup, { plugins, failures, custom }: LoadedPlugins): NodeSetup {
  const proxy = { ...setup.proxy, config: { ...setup.proxy.config, custom_plugins: custom } }
  return { ...setup, proxy, plugins, pluginFailures: failures }
}

export function retentionOf(config: Config): Retention {
  return { keepDays: config['log.keep_days'], keepEvents: config['log.keep_events'] }
}

export function assumesNoLag(config: Config): boolean {
  return config['cluster.unconfirmed_lag'] === 'zero'
}

/**
 * Shares of `memory_cache_size` for the main thread's cache. The workers divide the rest. With a local copy,
 * most of their misses bypass that cache.
 */
const agentCacheShares = { withCopy: 0.1, withoutCopy: 0.5 }

export function cacheBytesOf(config: Config): { all: number; agent: number; workers: number } {
  const all = config.memory_cache_size * 2 ** 20
  const agent = all * (keepsCopy(config) ? agentCacheShares.withCopy : agentCacheShares.withoutCopy)
  return { all, agent, workers: all - agent }
}
