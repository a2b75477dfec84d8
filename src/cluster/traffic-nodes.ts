// A control plane without a proxy neither resolves nor checks targets. So it lets a node that takes traffic
// explain requests, and report the health of upstreams.
import { z } from 'zod'
import type { Row } from '../base/json.ts'
import type { UpstreamHealth } from '../features/target-health/routes.ts'
import {
  type Asker,
  type RequestExplanation,
  type RequestQuestion,
  requestExplanation,
  requestQuestion,
} from '../reports/request-explanation.ts'
import type { Cluster } from './cluster.ts'
import type { Answers } from './cluster-query.ts'
import { aliveByAge, isInMesh } from './membership/member.ts'

/** Wire formats: fields may only be added. A node without a proxy does not know these methods. */
const methods = { explain: 'explain', health: 'upstream-health' }
const explainParams = requestQuestion.extend({ isReader: z.boolean().exactOptional() })
const healthParams = z.object({ upstream: z.string() })
const upstreamHealth = z.object({
  isServing: z.boolean(),
  isChecked: z.boolean(),
  targets: z.array(
    z.object({
      target: z.custom<Row>((row) => typeof row === 'object' && row !== null),
      health: z.string(),
      host: z.string(),
      port: z.int(),
      dns: z.string().optional(),
      addresses: z.array(z.object({ ip: z.string(), port: z.int(), weight: z.number(), health: z.string() })),
    }),
  ),
})

/** Each silent data plane costs a timeout, so only a few are tried. */
const dataPlanesMax = 2

interface OwnView {
  readonly explain: (question: RequestQuestion & Asker) => Promise<RequestExplanation> | undefined
  readonly health: (upstream: string) => UpstreamHealth | undefined
}

export function trafficAnswers({ explain, health }: OwnView): Answers {
  return {
    [methods.explain]: (params) => explain(explainParams.parse(params)) ?? null,
    [methods.health](params) {
      const found = health(healthParams.parse(params).upstream)
      return found ? { isServing: found.isServing, isChecked: found.isChecked, targets: found.targets } : null
    },
  }
}

/** Each method resolves to undefined if no such node answers. */
export class TrafficNodes {
  readonly #cluster: Pick<Cluster, 'ask' | 'members'>

  constructor(cluster: Pick<Cluster, 'ask' | 'members'>) {
    this.#cluster = cluster
  }

  async explain(question: RequestQuestion & Asker): Promise<RequestExplanation | undefined> {
    return (await this.#askFirst(methods.explain, question, requestExplanation))?.value
  }

  async health(upstream: string): Promise<{ node: string; value: UpstreamHealth } | undefined> {
    return this.#askFirst(methods.health, { upstream }, upstreamHealth)
  }

  /** The oldest node is asked first, so that repeated questions get the view of one node. */
  async #askFirst<T>(method: string, params: unknown, schema: z.ZodType<T>) {
    const alive = aliveByAge(this.#cluster.members())
    const dataPlanes = alive.filter((member) => !isInMesh(member)).slice(0, dataPlanesMax)
    for (const { name: node } of [...dataPlanes, ...alive.filter(isInMesh)]) {
      const only = ({ name }: { readonly name: string }) => name === node
      const reply = (await this.#cluster.ask(method, params, { isReport: true, only })).get(node)
      const value = reply && 'value' in reply ? schema.safeParse(reply.value).data : undefined
      if (value !== undefined) return { node, value }
    }
    return undefined
  }
}
