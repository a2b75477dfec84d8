// Connects the Admin APIs with the parts of the node. A reload calls for the options again.

import { hostname } from 'node:os'
import { ChangeLog } from '../../admin/history/change-log.ts'
import { readTransactions } from '../../admin/history/transaction-search.ts'
import type { JsonObject } from '../../base/json.ts'
import type { AgentCatalog } from '../../catalog/agent-catalog.ts'
import type { TrafficNodes } from '../../cluster/traffic-nodes.ts'
import type { Database } from '../../datastore/postgres/database.ts'
import { PostgresRowSearch } from '../../datastore/rows/row-search.ts'
import { ClusterActivity } from '../../features/activity/cluster-activity.ts'
import type { ActivityReply } from '../../features/activity/node-activity.ts'
import { endRequests } from '../../features/end-requests/request-ender.ts'
import { explain } from '../../features/explain/explain.ts'
import type { KeyringOperator } from '../../features/keyring/keyring-operator.ts'
import { ClusterTail } from '../../features/requests/cluster-tail.ts'
import type { NodeHealth } from '../../features/target-health/routes.ts'
import type { SignInIssuer } from '../../features/users/sign-in-issuer.ts'
import { userSourceOf } from '../../features/users/user-source.ts'
import type { CacheView } from '../../kong08/admin/cache-view.ts'
import { gatewayTables } from '../../model/stored.ts'
import { requiresToken } from '../../settings/admin-tokens.ts'
import { maskConfiguration, signInOf } from '../../settings/config.ts'
import { verifyUser } from '../control/local-user.ts'
import { nodeIdOf } from '../host/node-id.ts'
import type { AdminApisOptions } from '../listeners/admin-apis.ts'
import { copyViewOf } from '../listeners/copy-view.ts'
import { isStale, statusSourcesOf, type WithMetrics } from './metrics.ts'
import { retentionOf } from './node-setup.ts'
import { hasOnlyRoutes } from './problems.ts'

export interface WithAdminParts extends WithMetrics {
  readonly database: Database
  readonly cacheView: CacheView
  readonly keyringOperator: KeyringOperator
  readonly signInIssuer: SignInIssuer
}

/** @param plugins  default: the loaded ones; a reload passes the new ones for a check */
export function adminOptionsOf(node: WithAdminParts, plugins = node.setup.plugins): AdminApisOptions {
  const { agent, database, workers, trafficNodes } = node
  const { config } = node.setup
  const { clock, random, logger } = node.services
  const signIn = signInOf(config)
  return {
    ...statusSourcesOf(node),
    config,
    name: agent.cluster.name,
    store: agent.store,
    plugins,
    streamListeners: config.stream_listen ?? [],
    publish: (written, waitMs) => agent.publish(written, waitMs),
    ackTimeoutMs: config['cluster.ack_timeout'],
    hasOnlyRoutes: () => hasOnlyRoutes(node),
    requireWritable: () => node.expected.requireWritable(),
    abilities: node.abilities,
    runApart: node.configurationProcesses.run,
    cluster: agent.cluster,
    dataPlanes: node.dataPlanes,
    activity: new ClusterActivity({
      cluster: agent.cluster,
      transactions: (request) => readTransactions(database, request),
      upstreams: () => (trafficNodes ? storedUpstreams(agent.catalog) : node.activity.upstreams()),
      clock,
    }),
    copy: copyViewOf(agent),
    rowSearch: new PostgresRowSearch(database),
    changeLog: new ChangeLog(database, retentionOf(config)),
    keyring: node.keyringOperator,
    log: agent.events,
    cache: node.cacheView,
    targetHealth: {
      health: (upstream) => node.upstreams.find(upstream),
      healthElsewhere: trafficNodes && ((upstream) => healthElsewhere(trafficNodes, upstream)),
      mark: (mark) => node.targetMarks.set(agent.cluster, mark),
    },
    pluginRoutes: node.pluginHosts.routesOf(plugins),
    explain: (question) => explain(question, agent.store, workers, trafficNodes),
    endRequests: (owner, limitMs) => endRequests(agent, clock, owner, limitMs),
    openTail: (options) => new ClusterTail(agent.cluster, random.hex(16), options),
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

async function healthElsewhere(nodes: TrafficNodes, upstream: string): Promise<NodeHealth | undefined> {
  const reply = await nodes.health(upstream)
  return reply && { nodeId: nodeIdOf(reply.node), found: reply.value }
}

/** Returns the upstreams without any verdicts, which the other nodes add. */
function storedUpstreams(catalog: AgentCatalog): ActivityReply<'upstreams'> {
  const targets = Map.groupBy(catalog.rows(gatewayTables.targets), ({ upstream }) => upstream)
  return catalog.rows(gatewayTables.upstreams).map(({ id, name }) => ({
    id: String(id),
    name: String(name),
    targets: new Set(targets.get(id)?.map(({ target }) => target)).size,
    unhealthy: [],
    failing: [],
  }))
}
