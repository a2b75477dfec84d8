// Connects the Admin APIs and the status listener with the parts of the node. A reload calls for the options
// again.

import { hash } from 'node:crypto'
import { hostname } from 'node:os'
import { ChangeLog } from '../../admin/history/change-log.ts'
import { readTransactions } from '../../admin/history/transaction-search.ts'
import type { JsonObject } from '../../base/json.ts'
import { Deadline } from '../../base/threads/deadline.ts'
import { PostgresRowSearch } from '../../datastore/rows/row-search.ts'
import type { CacheView } from '../../kong08/admin/cache-view.ts'
import { api } from '../../kong08/entities/api.ts'
import { gatewayTables } from '../../model/stored.ts'
import { requiresToken } from '../../settings/admin-tokens.ts'
import { isDbless, maskConfiguration, signInOf } from '../../settings/config.ts'
import type { AdminApisOptions } from '../admin/admin-apis.ts'
import { copyViewOf } from '../admin/copy-view.ts'
import { explain } from '../admin/explain.ts'
import type { KeyringOperator } from '../admin/keyring-operator.ts'
import { endRequests } from '../admin/request-ender.ts'
import type { SignInIssuer } from '../admin/sign-in-issuer.ts'
import { userSourceOf } from '../admin/user-source.ts'
import { agentHealth } from '../agent/agent-state.ts'
import { verifyUser } from '../control/local-user.ts'
import { ClusterActivity } from '../metrics/cluster-activity.ts'
import type { Metrics } from '../metrics/metrics.ts'
import { readinessDetails } from '../problems/problem-sources.ts'
import type { WorkerPool } from '../workers/worker-pool.ts'
import type { WithJobs } from './jobs.ts'
import { retentionOf } from './node-setup.ts'

export interface WithMetrics extends WithJobs {
  readonly cacheView: CacheView
  readonly metrics: Metrics
  readonly keyringOperator: KeyringOperator
  readonly signInIssuer: SignInIssuer
}

/** @param plugins  default: the loaded ones; a reload passes the new ones for a check */
export function adminOptionsOf(node: WithMetrics, plugins = node.setup.plugins): AdminApisOptions {
  const { agent, database, workers } = node
  const { config, adminPair } = node.setup
  const { clock, random, logger } = node.services
  const signIn = signInOf(config)
  return {
    config,
    name: agent.cluster.name,
    pair: adminPair,
    store: agent.store,
    plugins,
    streamListeners: config.stream_listen ?? [],
    publish: (written, waitMs) => agent.publish(written, waitMs),
    ackTimeoutMs: config['cluster.ack_timeout'],
    hasOnlyRoutes: () => agent.catalog.hasRows(gatewayTables.routes) && !agent.catalog.hasRows(api),
    requireWritable: () => node.expected.requireWritable(),
    runApart: node.configurationProcesses.run,
    cluster: agent.cluster,
    activity: new ClusterActivity({
      cluster: agent.cluster,
      transactions: (request) => readTransactions(database, request),
      upstreams: () => node.activity.upstreams(),
      clock,
    }),
    copy: copyViewOf(agent),
    rowSearch: new PostgresRowSearch(database),
    changeLog: new ChangeLog(database, retentionOf(config)),
    keyring: node.keyringOperator,
    log: agent.events,
    cache: node.cacheView,
    metrics: () => node.metrics.text(),
    targetHealth: {
      health: (upstream) => node.upstreams.find(upstream),
      mark: (mark) => node.targetMarks.set(agent.cluster, mark),
    },
    pluginRoutes: node.pluginHosts.routesOf(plugins),
    status: () => connectionCounts(workers),
    configurationHash: isDbless(config) ? () => configurationHash(node) : undefined,
    health: () => ({
      ...readinessOf(node),
      ...readinessDetails(node.problems.problems),
      workers: workers.state,
      ...agentHealth(agent),
    }),
    explain: (question) => explain(question, agent.store, workers),
    endRequests: (owner, limitMs) => endRequests(agent, clock, owner, limitMs),
    countNodes: async () => (await agent.cluster.registered()).length,
    configuration: maskConfiguration(config) as JsonObject,
    version: node.version,
    hostname: hostname(),
    tokens: [config.admin_api_token ?? [], config.admin_api_tokens].flat(),
    readTokens: config.admin_api_read_tokens,
    requiresToken: requiresToken(config),
    users: config.enforce_rbac ? userSourceOf(agent, () => isStale(node)) : undefined,
    signIn: signIn && node.signInIssuer.optionsOf(signIn),
    verifyUser: (signed) => verifyUser(signed, node.controlToken),
    // The page signs in from the address of the redirect URI, before it has a token.
    origins: [...config.admin_api_origins, ...(signIn ? [new URL(signIn.redirectUri).origin] : [])],
    insecure: config.admin_api_insecure,
    accessLog: node.logs.adminAccessLog,
    logger: logger.scope('admin'),
    clock,
    random,
  }
}

function connectionCounts(workers: WorkerPool): ReturnType<AdminApisOptions['status']> {
  return {
    connections_active: workers.count('active'),
    connections_reading: workers.count('reading'),
    connections_writing: workers.count('writing'),
    connections_waiting: workers.count('waiting'),
    connections_accepted: workers.count('accepted'),
    connections_handled: workers.count('handled'),
    total_requests: workers.count('requests'),
  }
}

/** At 32 zeros, Kong's Ingress Controller sends its configuration again although that has not changed. */
function configurationHash({ expected, agent }: WithMetrics): string {
  return expected.lack ? '0'.repeat(32) : hash('sha256', agent.events.applied().digest).slice(0, 32)
}

/** With the reason if the node should get no traffic. */
function readinessOf(node: WithMetrics): { ready: boolean; reason?: string } {
  const { life, workers, expected } = node
  if (life.state !== 'serving') return { ready: false, reason: 'the node starts or stops' }
  if (workers.running === 0) return { ready: false, reason: 'no worker runs' }
  if (isStale(node))
    return { ready: false, reason: 'configuration not confirmed up to date within cluster.max_staleness' }
  if (expected.lack) return { ready: false, reason: expected.lack }
  return { ready: true }
}

/** True while `cluster.on_stale` makes the node refuse traffic. */
function isStale({ staleness, services }: WithMetrics): boolean {
  return Boolean(staleness?.deadline && new Deadline(staleness.deadline, services.clock).hasPassed())
}
