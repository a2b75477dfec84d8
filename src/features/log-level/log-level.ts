// Changes the log level of one node or of all temporarily, through Kong's debug routes
// (kong/api/routes/debug.lua).
import type { RouterContext } from '@koa/router'
import { z } from 'zod'
import { reserved } from '../../admin/kong3/routes/plugin-routes.ts'
import type { AdminOperation } from '../../admin/server/admin-operation.ts'
import { count, jsonResponse, pathParameter, queryParameter } from '../../admin/server/admin-operation.ts'
import { setDeliveryHeaders } from '../../admin/server/delivery.ts'
import { badRequest } from '../../admin/server/errors.ts'
import { send } from '../../admin/server/reply.ts'
import { parametersOf } from '../../admin/server/request.ts'
import type { QueryOptions } from '../../cluster/cluster-query.ts'
import type { PeerAddress } from '../../cluster/membership/member.ts'
import { isInMesh } from '../../cluster/membership/member.ts'
import type { QueryableCluster } from '../../cluster/query-definition.ts'
import { deliveryOf, QueryDefinition } from '../../cluster/query-definition.ts'
import { defineFeature } from '../../node/steps/feature.ts'
import { kongLevels, NodeLevel } from './node-level.ts'

const defaultSeconds = 60
/** A Node.js timer can wait for at most 24 days. */
const secondsMax = 24 * 24 * 3600

const change = z.object({ level: z.enum(kongLevels), seconds: z.number().min(0).max(secondsMax) })
const logLevelQuery = new QueryDefinition('log-level', change, z.object({ hasChanged: z.boolean() }))

const message = z.object({ message: z.string() })

export const logLevel = defineFeature(({ setup, services, logs, agent: { cluster } }) => {
  const deps = { threshold: logs.threshold, clock: services.clock, logger: services.logger.scope('node') }
  const nodeLevel = new NodeLevel(setup.config.log_level, deps)
  const isSelf = ({ name }: PeerAddress) => name === cluster.name
  return {
    information: () => ({ log_level: nodeLevel.current }),
    answers: logLevelQuery.handleWith(({ level, seconds }) => {
      const before = nodeLevel.current
      nodeLevel.override(level, seconds * 1000)
      return { hasChanged: before !== level || nodeLevel.current !== level }
    }),
    routes: () => [
      ...reserved([
        readRoute(nodeLevel),
        changeRoute('node', 'this node', cluster, { only: isSelf, isReport: true }),
      ]),
      changeRoute('cluster', 'all nodes', cluster, {}),
      changeRoute('cluster/control-planes-nodes', 'all nodes except data planes', cluster, {
        only: isInMesh,
      }),
    ],
    reload: () => nodeLevel.followSetting(setup.config.log_level),
  }
})

function readRoute(nodeLevel: NodeLevel): AdminOperation {
  return {
    method: 'get',
    path: '/debug/node/log-level',
    summary: "Returns this node's log level",
    right: 'read',
    responses: { 200: jsonResponse('The current level', message) },
    handle: (ctx) => send(ctx, 200, { message: `log level: ${nodeLevel.current}` }),
  }
}

function changeRoute(
  scope: string,
  nodes: string,
  cluster: QueryableCluster,
  options: QueryOptions,
): AdminOperation {
  return {
    method: 'put',
    path: `/debug/${scope}/log-level/:level`,
    summary: `Temporarily changes the log level of ${nodes}`,
    storesNothing: true,
    parameters: [
      pathParameter('level', kongLevels.join(', ')),
      queryParameter('timeout', 'seconds until the level reverts to `log_level`', {
        ...count,
        default: defaultSeconds,
      }),
    ],
    responses: {
      200: jsonResponse('All nodes that responded now use the level', message, [
        'X-Troop-Applied',
        'X-Troop-Lagging',
      ]),
      400: 'The level or timeout is invalid',
    },
    async handle(ctx) {
      const wanted = await readChange(ctx)
      const replies = await logLevelQuery.queryAll(cluster, wanted, options)
      const isAlready = replies.values().every((reply) => reply?.hasChanged === false)
      setDeliveryHeaders(ctx, deliveryOf(replies))
      send(ctx, 200, { message: isAlready ? `log level is already ${wanted.level}` : 'log level changed' })
    },
  }
}

async function readChange(ctx: RouterContext): Promise<z.infer<typeof change>> {
  const level = kongLevels.find((name) => name === ctx.params.level)
  if (!level) throw badRequest(`unknown log level: ${ctx.params.level}`)
  const { timeout } = await parametersOf(ctx)
  const seconds = Math.ceil(Number(String(timeout ?? '').trim() || defaultSeconds))
  if (seconds < 0) throw badRequest('timeout must be greater than or equal to 0')
  if (seconds <= secondsMax) return { level, seconds }
  throw badRequest(`timeout must be a number of seconds, at most ${secondsMax}`)
}
