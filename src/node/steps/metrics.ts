// Starts the metrics, and gives the status listener the state of the running node.
import { hash } from 'node:crypto'
import type { StatusSources } from '../../admin/kong3/status-api.ts'
import { Deadline } from '../../base/threads/deadline.ts'
import { DataPlaneList } from '../../features/data-planes/data-plane-list.ts'
import { Metrics } from '../../features/metrics/metrics.ts'
import { readinessDetails } from '../../features/problems/problem-sources.ts'
import type { KeyPair } from '../../plugins/api/plugin.ts'
import { connectionCounts } from '../../proxy/stats/proxy-counters.ts'
import { isDbless } from '../../settings/config.ts'
import { agentHealth } from '../agent/agent-state.ts'
import { configHashOf } from '../host/node-id.ts'
import { assumesNoLag, cacheBytesOf } from './node-setup.ts'
import type { WithProxy } from './proxy.ts'

export interface WithMetrics extends WithProxy {
  readonly metrics: Metrics
  /** Undefined unless this node is a control plane. */
  readonly dataPlanes: DataPlaneList | undefined
}

export function startMetrics(earlier: WithProxy): WithMetrics {
  const dataPlanes = listDataPlanes(earlier)
  const metrics = earlier.life.resources.use('metrics', createMetrics(earlier, dataPlanes))
  const node = { ...earlier, metrics, dataPlanes }
  node.metrics.start()
  node.statusListener.serve(statusSourcesOf(node))
  return node
}

/** The Admin APIs answer the same. A reload calls for the sources again. */
export function statusSourcesOf(node: WithMetrics): StatusSources & { readonly pair: KeyPair | undefined } {
  const { agent, workers } = node
  const { config, adminPair } = node.setup
  const hasHash = isDbless(config) || config.role === 'data_plane'
  return {
    pair: adminPair,
    metrics: () => node.metrics.text(),
    status: () => connectionCounts(workers.counters()),
    configurationHash: hasHash ? () => configurationHash(node) : undefined,
    health: () => ({
      ...readinessOf(node),
      ...readinessDetails(node.problems.problems),
      workers: workers.state,
      ...agentHealth(agent),
    }),
  }
}

function listDataPlanes({
  datastore: { database, links },
  agent,
  services,
}: WithProxy): DataPlaneList | undefined {
  if (!database || !links) return undefined
  return new DataPlaneList({
    database,
    cluster: agent.cluster,
    isAway: () => agent.isAway(),
    clock: services.clock,
  })
}

function createMetrics(node: WithProxy, dataPlanes: DataPlaneList | undefined): Metrics {
  const { agent, datastore, workers, version, upstreams, problems, logs, setup } = node
  return new Metrics({
    permits: node.permits,
    agent,
    pools: () => datastore.database?.pools() ?? {},
    workers,
    version,
    upstreams,
    targetLookups: node.resolver.counters,
    problems,
    logs,
    keyring: datastore.keyring,
    history: node.historyReach,
    dataPlanes,
    linkCertificate: setup.config.role === 'data_plane' ? node.linkCertificates : undefined,
    assumesNoLag: assumesNoLag(setup.config),
    pluginCounters: node.pluginCounters,
    jobFailures: () => node.later.jobs?.failures ?? [],
    plugins: () => setup.plugins,
    cacheBytesMax: cacheBytesOf(setup.config).all,
    startedAtMs: node.life.startedAtMs,
    clock: node.services.clock,
  })
}

/** At 32 zeros, Kong's Ingress Controller sends its configuration again although that has not changed. */
function configurationHash({ expected, agent, setup }: WithMetrics): string {
  if (expected.lack) return configHashOf(null)
  const { digest } = agent.events.applied()
  return configHashOf(setup.config.role === 'data_plane' ? digest : hash('sha256', digest))
}

/** Returns a reason if the node should get no traffic. */
function readinessOf(node: WithMetrics): { ready: boolean; reason?: string } {
  const { life, workers, expected, agent } = node
  if (life.state !== 'serving') return { ready: false, reason: 'the node starts or stops' }
  if (workers.running === 0) return { ready: false, reason: 'no worker runs' }
  if (agent.cluster.excluded) return { ready: false, reason: agent.cluster.excluded.reason }
  if (isStale(node))
    return { ready: false, reason: 'configuration not confirmed up to date within cluster.max_staleness' }
  if (expected.lack) return { ready: false, reason: expected.lack }
  return { ready: true }
}

/** True while the node refuses traffic, by `cluster.on_stale` or because it cannot register. */
export function isStale({ agent, services }: WithMetrics): boolean {
  return new Deadline(agent.cluster.deadline, services.clock).hasPassed()
}
