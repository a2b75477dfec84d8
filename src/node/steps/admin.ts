// Starts the metrics, and opens the Admin APIs on the ports that the waiting room gives up.

import { CacheView } from '../../kong08/admin/cache-view.ts'
import { AdminApis } from '../admin/admin-apis.ts'
import { KeyringOperator } from '../admin/keyring-operator.ts'
import { SignInIssuer } from '../admin/sign-in-issuer.ts'
import { Metrics } from '../metrics/metrics.ts'
import { adminOptionsOf, type WithMetrics } from './admin-options.ts'
import type { WithJobs } from './jobs.ts'
import { assumesNoLag, cacheBytesOf } from './node-setup.ts'

/** All parts of a node. */
export interface WholeNode extends WithMetrics {
  readonly admins: AdminApis
}

export async function openAdmin(earlier: WithJobs): Promise<WholeNode> {
  const { options, setup, life, later, listeners, agent, workers } = earlier
  const cacheView = new CacheView(agent.catalog, () => workers.count('routed'))
  const metrics = life.resources.use('metrics', createMetrics(earlier))
  metrics.start()
  const signInIssuer = life.resources.use('issuer of sign-ins', createSignInIssuer(earlier))
  const keyringOperator = new KeyringOperator({
    database: earlier.database,
    cluster: agent.cluster,
    activateKey: (...args) => earlier.configurationProcesses.activateKey(...args),
    plugins: () => setup.plugins,
    logger: earlier.services.logger.scope('node'),
  })
  const node = { ...earlier, cacheView, metrics, keyringOperator, signInIssuer, admins: new AdminApis() }
  node.statusListener.serve(adminOptionsOf(node))
  await node.waitingRoom.stop()
  const { config } = setup
  await node.admins.start(adminOptionsOf(node), {
    resources: life.resources,
    onListening: listeners.add,
    report: options.report,
  })
  later.reloadAdmins = () => node.admins.reload(adminOptionsOf(node))
  // A token file may have changed while the ports opened.
  if (setup.config !== config) later.reloadAdmins()
  return node
}

function createSignInIssuer({ setup, services }: WithJobs): SignInIssuer {
  return new SignInIssuer({
    clock: services.clock,
    logger: services.logger.scope('admin'),
    network: () => ({
      authorities: setup.proxy.upstreamTls.authorities,
      outgoingProxy: setup.proxy.outgoingProxy,
    }),
  })
}

function createMetrics(node: WithJobs): Metrics {
  const { agent, database, workers, version, upstreams, problems, logs, setup } = node
  return new Metrics({
    permits: node.permits,
    agent,
    database,
    workers,
    version,
    upstreams,
    targetLookups: node.resolver.counters,
    problems,
    logs,
    history: node.historyReach,
    assumesNoLag: assumesNoLag(setup.config),
    pluginCounters: node.pluginCounters,
    jobFailures: () => node.jobs.failures,
    plugins: () => setup.plugins,
    cacheBytesMax: cacheBytesOf(setup.config).all,
    startedAtMs: node.life.startedAtMs,
    clock: node.services.clock,
  })
}
