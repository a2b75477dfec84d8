// Terminates the open requests of a consumer or a route on all nodes. Contains both the query to the nodes
// and its handler.
import { z } from 'zod'
import { type Clock, withTimeout } from '../../base/clock.ts'
import type { Position } from '../../base/stamp.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { QueryHandlers } from '../../cluster/cluster-query.ts'
import { QueryDefinition } from '../../cluster/query-definition.ts'
import type { Agent } from '../../node/agent/agent.ts'
import type { WorkerPool } from '../../node/workers/worker-pool.ts'
import { sumEnded } from '../../proxy/pipeline/termination.ts'
import {
  type EndedReport,
  endedCounts,
  type RequestOwner,
  requestOwner,
} from '../../reports/ended-requests.ts'

const endRequestsQuery = new QueryDefinition(
  'end-requests',
  z.object({ owner: requestOwner, position: z.int(), limitMs: z.number() }),
  endedCounts.extend({ isComplete: z.boolean() }),
)

/** A node gets this share of the time for each of its two steps. The rest lets a partial reply arrive. */
const stepShare = 0.45

interface QueryingNode {
  readonly cluster: Pick<Cluster, 'queryAll' | 'head' | 'headPosition'>
  isUnreachable(): boolean
}

export async function endEverywhere(
  node: QueryingNode,
  clock: Clock,
  owner: RequestOwner,
  limitMs: number,
): Promise<EndedReport> {
  const params = { owner, position: await newestPosition(node, clock, limitMs * stepShare), limitMs }
  const replies = [...(await endRequestsQuery.queryAll(node.cluster, params, { limitMs }))]
  const lagging = replies.filter(([, ended]) => !ended?.isComplete).map(([name]) => name)
  return {
    ...owner,
    ...sumEnded(replies.flatMap(([, ended]) => ended ?? [])),
    applied: replies.length - lagging.length,
    nodes: replies.length,
    lagging,
  }
}

/**
 * A Postgres that hangs must not keep the requests open, so the newest log position that this node has seen
 * is the fallback.
 */
async function newestPosition(node: QueryingNode, clock: Clock, limitMs: number): Promise<Position> {
  const readHead = () => withTimeout(clock, limitMs, node.cluster.head(), () => new Error('no head in time'))
  const head = node.isUnreachable() ? undefined : await readHead().catch(() => undefined)
  return head?.position ?? node.cluster.headPosition
}

/**
 * A node first applies the changes that came before the call. If it still lacked the deletion of a key, a
 * client could connect again with that key. Such a node terminates the requests anyway, but does not confirm.
 */
export function endRequestsHandlers(
  agent: Pick<Agent, 'waitForPosition'>,
  workers: Pick<WorkerPool, 'callServing'>,
): QueryHandlers {
  return endRequestsQuery.handleWith(async ({ owner, position, limitMs }) => {
    const stepMs = Math.round(limitMs * stepShare)
    const isCurrent = await agent.waitForPosition(position, stepMs).then(
      () => true,
      () => false,
    )
    const { results, isComplete } = await workers.callServing('endRequests', [owner], stepMs)
    return { ...sumEnded(results), isComplete: isComplete && isCurrent }
  })
}
