// Puts the agent together, with the health checks that its catalog feeds. Nothing reaches the datastore or
// other nodes yet.

import assert from 'node:assert/strict'
import { deadlineBuffer } from '../../base/threads/deadline.ts'
import type { ClusterOptions } from '../../cluster/cluster.ts'
import { TrafficNodes, trafficAnswers } from '../../cluster/traffic-nodes.ts'
import { referenceAnswers } from '../../features/abilities/cluster-abilities.ts'
import { activityAnswers } from '../../features/activity/node-activity.ts'
import { endRequestsAnswers } from '../../features/end-requests/request-ender.ts'
import { explain } from '../../features/explain/explain.ts'
import { keyringAnswers } from '../../features/keyring/keyring-operator.ts'
import { pluginAnswers } from '../../features/plugins/plugin-hosts.ts'
import { NodeWatches, tailMethod } from '../../features/requests/node-watches.ts'
import { TargetMarks } from '../../features/target-health/target-marks.ts'
import { accessAnswers } from '../../features/users/access-comparison.ts'
import { permitsMethod } from '../../limits/concurrency/message.ts'
import { NodePermits } from '../../limits/concurrency/node-permits.ts'
import type { VaultSources } from '../../model/secrets/vault-values.ts'
import { gatewayTables } from '../../model/stored.ts'
import { HealthMonitor } from '../../proxy/balancing/health-monitor.ts'
import type { HostResolver } from '../../proxy/outbound/host-resolver.ts'
import type { Config } from '../../settings/config.ts'
import { takesTraffic } from '../../settings/roles.ts'
import { Agent, type AgentOptions } from '../agent/agent.ts'
import { copyOptions } from '../agent/copy-options.ts'
import { LostChangesFiles } from '../agent/lost-changes-files.ts'
import { probeTls } from '../agent/probe-tls.ts'
import { UpstreamFeed } from '../agent/upstream-feed.ts'
import type { VaultWatcher } from '../agent/vault-watcher.ts'
import { openCopyFolder } from '../host/copy-folder.ts'
import { identify, rename } from '../host/identity.ts'
import { createResolver } from '../host/network-options.ts'
import { bringsConfiguration } from '../host/own-configuration.ts'
import { entitiesOf, routePlugins } from '../host/plugins.ts'
import type { WithDatastore } from './datastore.ts'
import type { LaterParts } from './later-parts.ts'
import { assumesNoLag, cacheBytesOf, retentionOf } from './node-setup.ts'

export interface WithAgent extends WithDatastore {
  readonly agent: Agent
  readonly upstreams: HealthMonitor
  /** Resolves the names of targets. Each worker has a resolver of its own for services. */
  readonly resolver: HostResolver
  readonly targetMarks: TargetMarks
  /** Undefined if this node takes traffic itself. */
  readonly trafficNodes: TrafficNodes | undefined
  readonly permits: NodePermits
  readonly lostChanges: LostChangesFiles
  /** Undefined without `vault_fs_prefix`. */
  readonly vault: VaultWatcher | undefined
  /** Returns the present files each time. */
  readonly vaultSources: () => VaultSources
}

export async function createAgent(node: WithDatastore): Promise<WithAgent> {
  const { setup, services, life, later, datastore } = node
  const { clock, logger } = services
  const { config } = setup
  const folder = await openCopyFolder(config, node.nodeFiles, datastore.keyring, services, life.resources)
  const resolver = createResolver(node.setup.config, node.services.clock)
  const upstreams = life.resources.use('upstreams', createMonitor(node, resolver))
  const targetMarks = new TargetMarks(upstreams)
  const lostChanges = new LostChangesFiles(node.dir, () => setup.plugins)
  const endAnswers = endRequestsAnswers({
    waitForPosition: (position, limitMs) => agent.waitForPosition(position, limitMs),
    workers: () => later.workers,
  })
  const viewAnswers = trafficAnswers({
    explain: (question) => later.workers && explain(question, agent.store, later.workers),
    health: (upstream) => upstreams.find(upstream),
  })
  const vaultAnswers = referenceAnswers(
    () => agent.catalog.rows(gatewayTables.vaults),
    () => vaultSources(),
  )
  const watches = new NodeWatches(() => later.workers, clock)
  const agent: Agent = new Agent({
    ...copyOptions(folder, config, datastore.description, () => setup.plugins),
    datastore,
    entities: entitiesOf(setup.plugins),
    heartbeatIntervalMs: config['cluster.heartbeat_interval'],
    cluster: {
      attach: datastore.attach,
      ...clusterSettings(node),
      rename: () => rename(config, agent.cluster.address),
      staleness: stalenessOf(config),
      answers: {
        ...targetMarks.answers,
        ...endAnswers,
        ...(takesTraffic(config) && { ...viewAnswers, ...vaultAnswers }),
        ...accessAnswers(() => setup.config),
        ...keyringAnswers(datastore.keyring, () => setup.plugins),
        [permitsMethod]: (params) => permits.receive(params),
        [tailMethod]: (params) => watches.answer(params),
        ...laterAnswers(later),
      },
      load: () => later.activity?.load(),
    },
    cacheBytes: cacheBytesOf(config).agent,
    filterKeysMax: config.filter_keys_max,
    retention: retentionOf(config),
    settle: () => upstreams.settle(),
    saveLoss: (loss) => lostChanges.save(loss),
    bringsConfiguration: () => bringsConfiguration(config),
    services,
  })
  later.cluster = agent.cluster
  const ackTimeoutMs = () => setup.config['cluster.ack_timeout']
  const permits: NodePermits = life.resources.use(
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
  if (takesTraffic(config)) agent.catalog.attach(feed)
  return {
    ...node,
    agent,
    upstreams,
    resolver,
    targetMarks,
    trafficNodes: takesTraffic(config) ? undefined : new TrafficNodes(agent.cluster),
    permits,
    lostChanges,
    vault,
    vaultSources,
  }
}

/** @param onChange  called before the later parts hear of a change */
async function watchVault(
  { setup, services, life, later }: WithDatastore,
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
      later.workers?.takeVaultFiles(watcher.files)
      later.jobs?.onVaultFilesChanged()
      later.problems?.onVaultFilesChanged()
    },
    clock: services.clock,
    logger: services.logger.scope('node'),
  })
  await life.resources.use('files of the vault', watcher).start()
  return watcher
}

function createMonitor(
  { setup, services: { clock, logger } }: WithDatastore,
  resolver: HostResolver,
): HealthMonitor {
  return new HealthMonitor({
    resolver,
    tlsFor: probeTls(() => setup.proxy.upstreamTls),
    workers: setup.config.workers,
    hasTrials: setup.config['proxy.target_trials'],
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

function laterAnswers(later: LaterParts) {
  const pluginHosts = () => {
    assert(later.pluginHosts, 'the agent listens before the plugins can answer')
    return later.pluginHosts
  }
  return { ...pluginAnswers(pluginHosts), ...activityAnswers(() => later.activity) }
}

/** With `refuse`, all threads share the deadline after which they serve nothing. */
function stalenessOf(config: Config): ClusterOptions['staleness'] {
  const maxMs = config['cluster.max_staleness']
  if (maxMs === undefined) return undefined
  return { maxMs, deadline: config['cluster.on_stale'] === 'refuse' ? deadlineBuffer() : undefined }
}
