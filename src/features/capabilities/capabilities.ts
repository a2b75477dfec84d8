// Reports the nodes that cannot run a stored entity, for example because they lack its plugin: in plans, in
// the responses to writes, and in `troop status`.

import { z } from 'zod'
import type { Cluster } from '../../cluster/cluster.ts'
import { PostgresRegistry } from '../../cluster/membership/postgres-registry.ts'
import { QueryDefinition } from '../../cluster/query-definition.ts'
import { replyLimits, statusLimitMs } from '../../cluster/reply-limits.ts'
import { gatewayTables } from '../../model/stored.ts'
import { defineFeature } from '../../node/steps/feature.ts'
import { databaseOf } from '../../node/steps/node-datastore.ts'
import type { DegradedNode } from '../../reports/node-reports.ts'
import { findDegradedNodes, nodeLoad } from '../../reports/node-reports.ts'
import { servesTraffic } from '../../settings/roles.ts'
import { announcementOf, ClusterCapabilities, referenceHandlers, roomQuery } from './cluster-capabilities.ts'

const loadQuery = new QueryDefinition('report', z.undefined(), z.object({ load: nodeLoad }))

export const capabilities = defineFeature(
  ({ setup, agent: { cluster, catalog, changeMemory }, datastore, vaultSources }) => {
    const announce = () => cluster.announcer.announce(announcementOf(setup))
    const storedVaults = () => catalog.rows(gatewayTables.vaults)
    return {
      capabilities: new ClusterCapabilities({
        cluster,
        readProxying: () => new PostgresRegistry(databaseOf(datastore)).readProxying(),
        plugins: () => setup.plugins,
        answerLimitMs: () => replyLimits(setup.config['cluster.ack_timeout']).warningMs,
      }),
      answers: {
        ...(servesTraffic(setup.config) && referenceHandlers(storedVaults, vaultSources)),
        // A node without routes has no traffic to lose, and must not be left without a configuration.
        ...roomQuery.handleWith(
          ({ length }) =>
            !catalog.hasRows(gatewayTables.routes) || (changeMemory?.hasRoomFor(length) ?? true),
        ),
      },
      async compare() {
        const unableNodes = await findUnableNodes(cluster)
        return unableNodes.length > 0 ? { unableNodes } : {}
      },
      start: announce,
      reload: announce,
    }
  },
)

async function findUnableNodes(cluster: Cluster): Promise<DegradedNode[]> {
  const reports = await loadQuery.queryAll(cluster, undefined, {
    limitMs: statusLimitMs,
    isReport: true,
    only: ({ name }) => name !== cluster.name,
  })
  return findDegradedNodes([...reports].map(([name, report]) => ({ name, ...report })))
}
