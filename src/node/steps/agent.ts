// Assembles the agent (the node's main thread), with the health checks that its catalog feeds. Nothing
// reaches the datastore or other nodes yet.

import type { Zones } from '../../base/net/zones.ts'
import { deadlineBuffer } from '../../base/threads/deadline.ts'
import { NamedRows } from '../../catalog/named-rows.ts'
import type { ClusterOptions } from '../../cluster/cluster.ts'
import { permitsMethod } from '../../limits/concurrency/message.ts'
import { NodePermits } from '../../limits/concurrency/node-permits.ts'
import type { VaultSources } from '../../model/secrets/vault-values.ts'
import { gatewayTables } from '../../model/stored.ts'
import { HealthMonitor } from '../../proxy/balancing/health-monitor.ts'
import type { HostResolver } from '../../proxy/outbound/host-resolver.ts'
import type { Config } from '../../settings/config.ts'
import { servesTraffic } from '../../settings/roles.ts'
import { Agent, type AgentOptions } from '../agent/agent.ts'
import { copyOptions } from '../agent/copy-options.ts'
import { LostChangesFiles } from '../agent/lost-changes-files.ts'
import { probeTls } from '../agent/probe-tls.ts'
import { UpstreamFeed } from '../agent/upstream-feed.ts'
import type { VaultWatcher } from '../agent/vault-watcher.ts'
import { openCopyFolder } from '../host/copy-folder.ts'
import { findZones, identify, rename } from '../host/identity.ts'
import { createResolver } from '../host/network-options.ts'
import { hasOwnConfiguration } from '../host/own-configuration.ts'
import { entitiesOf, namesWithAllConfigs, routePlugins } from '../host/plugins.ts'
import { sponsorshipFile } from '../host/sponsorship-file.ts'
import type { WithDatastore } from './datastore.ts'
import { assumesNoLag, cacheBytesOf, retentionOf } from './node-setup.ts'

export interface WithAgent extends WithDatastore {
  readonly agent: Agent
  readonly upstreams: HealthMonitor
  /** Resolves the names of targets. Each worker has a resolver of its own for services. */
  readonly resolver: HostResolver
  readonly zones: Zones
  readonly permits: NodePermits
  readonly lostChanges: LostChangesFiles
  /** Undefined without `vault_fs_prefix`. */
  readonly vault: VaultWatcher | undefined
  /** Returns the current files each time. */
  readonly vaultSources: () => VaultSources
}

export async function createAgent(node: WithDatastore): Promise<WithAgent> {
  const { setup, services, lifecycle, laterParts, datastore } = node
  const { clock, logger } = services
  const { config } = setup
  const folder = await openCopyFolder(
    config,
    node.nodeFiles,
    datastore.keyring,
    services,
    lifecycle.resources,
  )
  const resolver = createResolver(node.setup.config, node.services.clock)
  const zones = findZones(config)
  const upstreams = lifecycle.resources.use('upstreams', createMonitor(node, resolver, zones))
  const lostChanges = new LostChangesFiles(node.dir, () => setup.plugins)
  const agent: Agent = new Agent({
    ...copyOptions(folder, config, datastore, () => setup.plugins),
    datastore,
    entities: entitiesOf(setup.plugins),
    named: servesTraffic(config)
      ? new NamedRows(gatewayTables.plugins, namesWithAllConfigs(setup.plugins))
      : undefined,
    heartbeatIntervalMs: config['cluster.heartbeat_interval'],
    cluster: {
      attach: datastore.attach,
      ...clusterSettings(node),
      zones,
      sponsored: datastore.database && sponsorshipFile(node.dir.sponsorshipFile),
      rename: () => rename(config, agent.cluster.registration.address),
      staleness: stalenessOf(config),
      answers: { [permitsMethod]: (params) => permits.receive(params) },
      load: () => laterParts.features?.named('activity').load(),
    },
    cacheBytes: cacheBytesOf(config).agent,
    filterKeysMax: config.filter_keys_max,
    retention: retentionOf(config),
    isRemote: config['cluster.profile'] === 'wan',
    settle: () => upstreams.settle(),
    saveLoss: (loss) => lostChanges.save(loss),
    bringsConfiguration: () => hasOwnConfiguration(config),
    memory: node.memory,
    services,
  })
  laterParts.cluster = agent.cluster
  const ackTimeoutMs = () => setup.config['cluster.ack_timeout']
  const permits: NodePermits = lifecycle.resources.use(
    'places',
    new NodePermits(agent.cluster, clock, ackTimeoutMs, datastore.decidePermits?.bind(null, agent)),
  )
  const vault = await watchVault(node, agent, () => feed.onVaultFilesChanged())
  const vaultSources = (): VaultSources => ({ envPrefix: config.vault_env_prefix, files: vault?.files })
  const vaultLogger = logger.scope('balancing')
  const feed: UpstreamFeed = new UpstreamFeed(agent.catalog, upstreams, () => ({
    ...vaultSources(),
    logger: vaultLogger,
  }))
  if (servesTraffic(config)) agent.catalog.attach(feed)
  return { ...node, agent, upstreams, resolver, zones, permits, lostChanges, vault, vaultSources }
}

/** @param onChange  called before the workers and features are notified of a change */
async function watchVault(
  { setup, services, lifecycle, laterParts }: WithDatastore,
  { catalog }: Agent,
  onChange: () => void,
): Promise<VaultWatcher | undefined> {
  const { vault_fs_prefix: folder, vault_env_prefix: envPrefix } = setup.config
  if (folder === undefined) return undefined
  const { VaultWatcher } = await import('../agent/vault-watcher.ts')
  const watcher: VaultWatcher = new VaultWatcher({
    folder,
    envPrefix,
    keyringKeys: () => setup.config.keyring_keys,
    catalog,
    plugins: () => routePlugins(setup.plugins),
    onChange() {
      onChange()
      laterParts.workers?.notifyAll('setVaultFiles', watcher.files)
      for (const part of laterParts.features?.parts ?? []) part.onVaultFilesChanged?.()
    },
    clock: services.clock,
    logger: services.logger.scope('node'),
  })
  await lifecycle.resources.use('files of the vault', watcher).start()
  return watcher
}

function createMonitor(
  { setup, services: { clock, logger } }: WithDatastore,
  resolver: HostResolver,
  zones: Zones,
): HealthMonitor {
  return new HealthMonitor({
    resolver,
    zones,
    tlsFor: probeTls(() => setup.proxy.upstreamTls),
    workers: setup.config.workers,
    triesUnhealthyTargets: setup.config['proxy.target_trials'],
    clock,
    logger: logger.scope('balancing'),
  })
}

function clusterSettings({ options, setup, services }: WithDatastore) {
  const { config } = setup
  return {
    identify: (port) => identify(config, port, options.report, services.logger.scope('cluster')),
    ackTimeoutMs: () => setup.config['cluster.ack_timeout'],
    purgeOnJoin: config['cluster.purge_on_join'],
    assumesNoLag: assumesNoLag(config),
    role: config.role,
  } satisfies Partial<AgentOptions['cluster']>
}

/** With `cluster.on_stale: refuse`, all threads share the deadline after which they reject all requests. */
function stalenessOf(config: Config): ClusterOptions['staleness'] {
  const maxMs = config['cluster.max_staleness']
  if (maxMs === undefined) return undefined
  return { maxMs, deadline: config['cluster.on_stale'] === 'refuse' ? deadlineBuffer() : undefined }
}
