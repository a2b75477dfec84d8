// A control plane without a proxy neither resolves nor checks targets. So it forwards queries about requests
// and targets to a node that serves traffic.
import type { z } from 'zod'
import type { Cluster } from './cluster.ts'
import { aliveByAge, isInMesh } from './membership/member.ts'
import type { QueryDefinition } from './query-definition.ts'

/** Each unresponsive data plane costs a timeout, so only a few are tried. */
const dataPlanesMax = 2

/**
 * Queries the oldest node first, so that repeated queries get the same node's view.
 * @param query  must be one that only nodes that serve traffic handle
 * @returns undefined if no node replies
 */
export async function queryTrafficNode<Params extends z.ZodType, Result extends z.ZodType>(
  cluster: Pick<Cluster, 'queryAll' | 'members'>,
  query: QueryDefinition<Params, Result>,
  params: z.input<Params>,
): Promise<{ node: string; answer: z.output<Result> } | undefined> {
  const alive = aliveByAge(cluster.members())
  const dataPlanes = alive.filter((member) => !isInMesh(member)).slice(0, dataPlanesMax)
  for (const { name: node } of [...dataPlanes, ...alive.filter(isInMesh)]) {
    const results = await query.queryAll(cluster, params, {
      isReport: true,
      only: ({ name }) => name === node,
    })
    const answer = results.get(node)
    if (answer !== undefined) return { node, answer }
  }
  return undefined
}
