// A control plane without a proxy neither resolves nor checks targets. So it passes questions about requests
// and targets on to a node that takes traffic.
import type { z } from 'zod'
import type { Cluster } from './cluster.ts'
import { aliveByAge, isInMesh } from './membership/member.ts'
import type { Question } from './question.ts'

/** Each silent data plane costs a timeout, so only a few are tried. */
const dataPlanesMax = 2

/**
 * Asks the oldest node first, so that repeated questions get the view of one node.
 * @param question  only nodes that take traffic may know it
 * @returns undefined if no node answers
 */
export async function askTrafficNode<Params extends z.ZodType, Answer extends z.ZodType>(
  cluster: Pick<Cluster, 'ask' | 'members'>,
  question: Question<Params, Answer>,
  params: z.input<Params>,
): Promise<{ node: string; answer: z.output<Answer> } | undefined> {
  const alive = aliveByAge(cluster.members())
  const dataPlanes = alive.filter((member) => !isInMesh(member)).slice(0, dataPlanesMax)
  for (const { name: node } of [...dataPlanes, ...alive.filter(isInMesh)]) {
    const answers = await question.ask(cluster, params, { isReport: true, only: ({ name }) => name === node })
    const answer = answers.get(node)
    if (answer !== undefined) return { node, answer }
  }
  return undefined
}
