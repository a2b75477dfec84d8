// The responses that proxy-cache stores on the nodes. Each node has its own; they are dropped on all.
import { z } from 'zod'
import type { Purge, ResponseCache, StoredResponse } from '../../admin/kong3/routes/response-cache.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import type { SharedCache } from '../../base/shared-cache.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Answers } from '../../cluster/cluster-query.ts'
import { readResponse } from '../../plugins/proxy-cache/cached-response.ts'
import type { NodeReply } from '../../reports/node-reports.ts'

/** Wire format: fields may only be added. */
const purgeParams = z.object({
  /** Without it, all responses are dropped. */
  key: z.string().exactOptional(),
  /** The nodes that this is for; default: all. */
  nodes: z.array(z.string()).exactOptional(),
})
const purgeReply = z.object({ isFound: z.boolean() })

const purgeMethod = 'purge-responses'

/** Time until nodes that have missed a purge are asked again. */
const repeatMs = 5000

export class StoredResponses implements ResponseCache {
  /** For other nodes. */
  readonly answers: Answers
  readonly #cache: () => SharedCache
  readonly #cluster: () => Pick<Cluster, 'ask' | 'name'>
  readonly #clock: Clock
  /** Names of nodes that have missed a purge. They drop everything once they can be reached. */
  #missing = new Set<string>()
  #timer: Timer | undefined

  constructor(cache: () => SharedCache, cluster: () => Pick<Cluster, 'ask' | 'name'>, clock: Clock) {
    this.#cache = cache
    this.#cluster = cluster
    this.#clock = clock
    this.answers = { [purgeMethod]: (params) => this.#purgeHere(purgeParams.parse(params)) }
  }

  read(key: string): StoredResponse | undefined {
    return readResponse(this.#cache(), key)
  }

  async purge(key?: string): Promise<Purge> {
    const replies = await this.#cluster().ask(purgeMethod, key === undefined ? {} : { key })
    const lagging = failedOf(replies)
    for (const name of lagging) this.#askLater(name)
    const isFound = [...replies.values()].some(
      (reply) => 'value' in reply && purgeReply.parse(reply.value).isFound,
    )
    return { applied: replies.size - lagging.length, of: replies.size, lagging, isFound }
  }

  #purgeHere({ key, nodes }: z.infer<typeof purgeParams>): z.infer<typeof purgeReply> {
    if (nodes && !nodes.includes(this.#cluster().name)) return { isFound: false }
    if (key !== undefined) return { isFound: this.#cache().delete(key) }
    this.#cache().clear()
    return { isFound: true }
  }

  #askLater(name: string): void {
    this.#missing.add(name)
    this.#timer ??= this.#clock.after(repeatMs, () => void this.#askAgain())
  }

  async #askAgain(): Promise<void> {
    this.#timer = undefined
    const nodes = [...this.#missing]
    // Nodes that fail from now on go into a new set.
    this.#missing = new Set()
    const replies = await this.#cluster().ask(purgeMethod, { nodes })
    for (const name of failedOf(replies)) if (nodes.includes(name)) this.#askLater(name)
  }
}

function failedOf(replies: ReadonlyMap<string, NodeReply>): string[] {
  return [...replies].flatMap(([name, reply]) => ('error' in reply ? [name] : []))
}
