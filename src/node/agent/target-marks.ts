// Verdicts about targets that somebody sets by hand: they hold on all nodes, and nodes that start later take
// them over.
import { z } from 'zod'
import type { WriteDelivery } from '../../admin/server/delivery.ts'
import type { Clock } from '../../base/clock.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Answers } from '../../cluster/cluster-query.ts'
import type { HealthMonitor } from '../../proxy/balancing/health-monitor.ts'

/** Wire format: fields may only be added. */
const targetMark = z.object({
  /** Its id. */
  upstream: z.string(),
  /** As in its row. */
  target: z.string(),
  /** `ip:port`; without it, all addresses of the target. */
  address: z.string().exactOptional(),
  isHealthy: z.boolean(),
})
export type TargetMark = z.infer<typeof targetMark>

const setMethod = 'mark-target'
const listMethod = 'marked-targets'

/**
 * Connecting to the other nodes takes some 10 ms. A node that does not answer must not delay the start for
 * long.
 */
const adoptMs = 1000
/** Nodes write their heartbeat every 10 s. */
const silentMsMax = 20_000

export class TargetMarks {
  /** For other nodes. */
  readonly answers: Answers
  readonly #monitor: HealthMonitor

  constructor(monitor: HealthMonitor) {
    this.#monitor = monitor
    this.answers = {
      [setMethod]: (params) => this.#apply(targetMark.parse(params)),
      [listMethod]: () => this.#list(),
    }
  }

  async set(cluster: Pick<Cluster, 'ask'>, mark: TargetMark): Promise<WriteDelivery> {
    const replies = [...(await cluster.ask(setMethod, mark))]
    const lagging = replies.filter(([, reply]) => 'error' in reply).map(([name]) => name)
    return { applied: replies.length - lagging.length, of: replies.length, lagging }
  }

  /** Copies the verdicts by hand of other nodes. Waits for the first reply, at most `adoptMs`. */
  async adopt(cluster: Pick<Cluster, 'ask' | 'name' | 'registered'>, clock: Clock): Promise<void> {
    // The verdicts are about addresses, so names have to be resolved first.
    await this.#monitor.settle()
    const endMs = clock.monotonic() + adoptMs
    const rows = await cluster.registered().catch(() => [])
    const isAlone = rows.every(({ name, silentMs }) => name === cluster.name || silentMs > silentMsMax)
    while (!(await this.#adoptOnce(cluster)) && !isAlone && clock.monotonic() < endMs) await clock.sleep(20)
  }

  /** Returns false if no other node has answered. */
  async #adoptOnce(cluster: Pick<Cluster, 'ask' | 'name'>): Promise<boolean> {
    const all = await cluster.ask(listMethod, {}, { isReport: true, limitMs: adoptMs })
    const replies = [...all].filter(([name]) => name !== cluster.name)
    const lists = replies.flatMap(([, reply]) => ('value' in reply ? [reply.value] : []))
    for (const list of lists)
      for (const mark of z.array(targetMark).safeParse(list).data ?? []) this.#apply(mark)
    return lists.length > 0
  }

  #apply({ upstream, target, address, isHealthy }: TargetMark): object {
    this.#monitor.find(upstream)?.setHealth(target, address, isHealthy)
    return {}
  }

  #list(): TargetMark[] {
    return [...this.#monitor.upstreams].flatMap(({ id: upstream, marked }) =>
      marked.map(([target, address]) => ({ upstream, target, address, isHealthy: false })),
    )
  }
}
