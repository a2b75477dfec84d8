// Verdicts about targets that somebody sets by hand: they hold on all nodes, and nodes that start later take
// them over.
import { z } from 'zod'
import type { WriteDelivery } from '../../admin/server/delivery.ts'
import { type Clock, waitAtMost } from '../../base/clock.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { QueryHandlers } from '../../cluster/cluster-query.ts'
import { aliveByAge, isInMesh } from '../../cluster/membership/member.ts'
import { deliveryOf, QueryDefinition } from '../../cluster/query-definition.ts'
import type { HealthMonitor } from '../../proxy/balancing/health-monitor.ts'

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

/** An invalid list counts as empty, so it does not hide the marks of other nodes. */
const markList = z.array(targetMark).catch([])

const setQuestion = new QueryDefinition('mark-target', targetMark, z.object({}))
const listQuestion = new QueryDefinition('marked-targets', z.object({}), markList)

/**
 * Connecting to the other nodes takes some 10 ms. A node that does not answer must not delay the start for
 * long.
 */
const adoptMs = 1000
/** Nodes write their heartbeat every 10 s. */
const silentMsMax = 20_000

/** The oldest data planes have had every verdict. Asking all would cost a fleet that starts n² calls. */
const dataPlanesAsked = 3

/** More verdicts than a person or a script gives while a node starts. */
const newerMax = 100

export class TargetMarks {
  /** For other nodes. */
  readonly answers: QueryHandlers
  readonly #monitor: HealthMonitor
  /** The newest verdicts that have arrived. The lists that `adopt` gets from other nodes may be older. */
  #newer: readonly TargetMark[] = []

  constructor(monitor: HealthMonitor) {
    this.#monitor = monitor
    this.answers = {
      ...setQuestion.handleWith((mark) => {
        this.#newer = [...this.#newer, mark].slice(-newerMax)
        return this.#apply(mark)
      }),
      ...listQuestion.handleWith(() => this.#list()),
    }
  }

  async set(cluster: Pick<Cluster, 'ask'>, mark: TargetMark): Promise<WriteDelivery> {
    return deliveryOf(await setQuestion.queryAll(cluster, mark))
  }

  /**
   * Copies the verdicts by hand of other nodes. Waits for the first reply, at most `adoptMs`.
   * @param readCollected  for a data plane; returns the result of `collect` on its carrier
   */
  async adopt(
    cluster: Pick<Cluster, 'ask' | 'name' | 'registered' | 'members'>,
    clock: Clock,
    readCollected?: () => Promise<unknown>,
  ): Promise<void> {
    // The verdicts are about addresses, so names have to be resolved first.
    await this.#monitor.settle()
    if (readCollected) {
      const adopted = readCollected().then(
        (list) => this.#applyAll(markList.parse(list)),
        () => {},
      )
      return waitAtMost(clock, 2 * adoptMs, adopted)
    }
    const endMs = clock.monotonic() + adoptMs
    const rows = await cluster.registered().catch(() => [])
    const isAlone = rows.every(({ name, silentMs }) => name === cluster.name || silentMs > silentMsMax)
    while (!(await this.#adoptOnce(cluster)) && !isAlone && clock.monotonic() < endMs) await clock.sleep(20)
  }

  /** Returns the verdicts by hand of all nodes, for a data plane that starts. */
  async collect(cluster: Pick<Cluster, 'ask' | 'members'>): Promise<TargetMark[]> {
    return [...(await readLists(cluster)).values()].flat()
  }

  /** Returns false if no other node has answered. */
  async #adoptOnce(cluster: Pick<Cluster, 'ask' | 'name' | 'members'>): Promise<boolean> {
    const lists = await readLists(cluster)
    lists.delete(cluster.name)
    for (const list of lists.values()) this.#applyAll(list)
    return lists.size > 0
  }

  #applyAll(list: readonly TargetMark[]): void {
    for (const mark of [...list, ...this.#newer]) this.#apply(mark)
  }

  #apply({ upstream, target, address, isHealthy }: TargetMark): Record<string, never> {
    this.#monitor.find(upstream)?.setHealth(target, address, isHealthy)
    return {}
  }

  #list(): TargetMark[] {
    return [...this.#monitor.upstreams].flatMap(({ id: upstream, marked }) =>
      marked.map(([target, address]) => ({ upstream, target, address, isHealthy: false })),
    )
  }
}

/** Returns the replies by the name of the node. */
async function readLists(cluster: Pick<Cluster, 'ask' | 'members'>): Promise<Map<string, TargetMark[]>> {
  const oldest = aliveByAge(cluster.members())
    .filter((member) => !isInMesh(member))
    .slice(0, dataPlanesAsked)
  const only = (node: { name: string }) => isInMesh(node) || oldest.some(({ name }) => name === node.name)
  const lists = await listQuestion.queryAll(cluster, {}, { isReport: true, limitMs: adoptMs, only })
  return new Map([...lists].flatMap(([name, list]) => (list ? [[name, list]] : [])))
}
