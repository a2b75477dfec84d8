// The health of targets in the Admin API, and the manual overrides of it that an operator can set on all
// nodes.

import { z } from 'zod'
import type { RouteContext } from '../../admin/kong3/admin.ts'
import { reserved } from '../../admin/kong3/routes/plugin-routes.ts'
import { withCopyReads } from '../../admin/server/copy-reads.ts'
import type { Row } from '../../base/json.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { QueryDefinition } from '../../cluster/query-definition.ts'
import { queryTrafficNode } from '../../cluster/traffic-nodes.ts'
import { nodeIdOf } from '../../node/host/node-id.ts'
import { defineFeature } from '../../node/steps/feature.ts'
import { servesTraffic } from '../../settings/roles.ts'
import { HealthOverrides } from './health-overrides.ts'
import type { NodeHealth, TargetHealthSource } from './routes.ts'
import { upstreamHealthRoutes } from './routes.ts'

const address = z.object({ ip: z.string(), port: z.int(), weight: z.number(), health: z.string() })
const target = z.object({
  target: z.custom<Row>((row) => typeof row === 'object' && row !== null),
  health: z.string(),
  host: z.string(),
  port: z.int(),
  dns: z.string().optional(),
  addresses: z.array(address).readonly(),
})

/** A node without a proxy does not support this query. */
const upstreamHealthQuery = new QueryDefinition(
  'upstream-health',
  z.object({ upstream: z.string() }),
  z.object({ isServing: z.boolean(), isChecked: z.boolean(), targets: z.array(target).readonly() }),
)

export const targetHealth = defineFeature(({ setup, services, agent: { cluster }, upstreams, datastore }) => {
  const overrides = new HealthOverrides(upstreams)
  const hasProxy = servesTraffic(setup.config)
  const healthHandler = upstreamHealthQuery.handleWith(({ upstream }) => {
    const found = upstreams.find(upstream)
    return found ? { isServing: found.isServing, isChecked: found.isChecked, targets: found.targets } : null
  })
  const source: TargetHealthSource = {
    health: (upstream) => upstreams.find(upstream),
    healthElsewhere: hasProxy ? undefined : (upstream) => healthElsewhere(cluster, upstream),
    mark: (mark) => overrides.set(cluster, mark),
  }
  return {
    collectMarks: () => overrides.collect(cluster),
    answers: { ...overrides.answers, ...(hasProxy && healthHandler) },
    routes: (admin: RouteContext) =>
      reserved(withCopyReads({ ...admin, targetHealth: source }, upstreamHealthRoutes)),
    start: () => overrides.adopt(cluster, services.clock, datastore.readHealthOverrides),
  }
})

async function healthElsewhere(cluster: Cluster, upstream: string): Promise<NodeHealth | undefined> {
  const reply = await queryTrafficNode(cluster, upstreamHealthQuery, { upstream })
  return reply && { nodeId: nodeIdOf(reply.node), found: reply.answer }
}
