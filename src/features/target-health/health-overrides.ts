// Manual overrides of a target's health. They apply on all nodes, and nodes that start later copy them.
import { z } from 'zod'
import type { WriteDelivery } from '../../admin/server/delivery.ts'
import { type Clock, waitAtMost } from '../../base/clock.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { QueryHandlers } from '../../cluster/cluster-query.ts'
import { aliveByAge, isInMesh } from '../../cluster/membership/member.ts'
import { deliveryOf, QueryDefinition } from '../../cluster/query-definition.ts'
import type { HealthMonitor } from '../../proxy/balancing/health-monitor.ts'

const healthOverride = z.object({
  /** The upstream's id. */
  upstream: z.string(),
  /** The target's `target` column. */
  target: z.string(),
  /** `ip:port`; without it, all addresses of the target. */
  address: z.string().exactOptional(),
  isHealthy: z.boolean(),
})
export type HealthOverride = z.infer<typeof healthOverride>

/** An invalid list counts as empty, so it does not hide the overrides of other nodes. */
const overrideList = z.array(healthOverride).catch([])

const setOverrideQuery = new QueryDefinition('mark-target', healthOverride, z.object({}))
const listOverridesQuery = new QueryDefinition('marked-targets', z.object({}), overrideList)

/**
 * Connecting to the other nodes takes some 10 ms. A node that does not respond must not delay startup for
 * long.
 */
const adoptMs = 1000
/** Nodes write their heartbeat every 10 s. */
const silentMsMax = 20_000

/**
 * The oldest data planes have received every override. Querying all of them would cost n² calls when a fleet
 * starts.
 */
const dataPlanesQueried = 3

/** More overrides than an operator or a script sets while a node starts. */
const newerMax = 100

export class HealthOverrides {
  /** The handlers for queries from other nodes. */
  readonly answers: QueryHandlers
  readonly #monitor: HealthMonitor
  /** The newest overrides that have arrived. The lists that `adopt` gets from other nodes may be older. */
  #newer: readonly HealthOverride[] = []

  constructor(monitor: HealthMonitor) {
    this.#monitor = monitor
    this.answers = {
      ...setOverrideQuery.handleWith((override) => {
        this.#newer = [...this.#newer, override].slice(-newerMax)
        return this.#apply(override)
      }),
      ...listOverridesQuery.handleWith(() => this.#list()),
    }
  }

  async set(cluster: Pick<Cluster, 'queryAll'>, override: HealthOverride): Promise<WriteDelivery> {
    return deliveryOf(await setOverrideQuery.queryAll(cluster, override))
  }

  /**
   * Copies the overrides of other nodes. Waits for the first reply, at most `adoptMs`.
   * @param readCollected  for a data plane; returns the result of `collect` on its control plane
   */
  async adopt(
    cluster: Pick<Cluster, 'queryAll' | 'name' | 'registered' | 'members'>,
    clock: Clock,
    readCollected?: () => Promise<unknown>,
  ): Promise<void> {
    // The overrides are about addresses, so names have to be resolved first.
    await this.#monitor.settle()
    if (readCollected) {
      const adopted = readCollected().then(
        (list) => this.#applyAll(overrideList.parse(list)),
        () => {},
      )
      return waitAtMost(clock, 2 * adoptMs, adopted)
    }
    const endMs = clock.monotonic() + adoptMs
    const rows = await cluster.registered().catch(() => [])
    const isAlone = rows.every(({ name, silentMs }) => name === cluster.name || silentMs > silentMsMax)
    while (!(await this.#adoptOnce(cluster)) && !isAlone && clock.monotonic() < endMs) await clock.sleep(20)
  }

  /** Returns the overrides of all nodes, for a data plane that starts. */
  async collect(cluster: Pick<Cluster, 'queryAll' | 'members'>): Promise<HealthOverride[]> {
    return [...(await readLists(cluster)).values()].flat()
  }

  /** Returns false if no other node has replied. */
  async #adoptOnce(cluster: Pick<Cluster, 'queryAll' | 'name' | 'members'>): Promise<boolean> {
    const lists = await readLists(cluster)
    lists.delete(cluster.name)
    for (const list of lists.values()) this.#applyAll(list)
    return lists.size > 0
  }

  #applyAll(list: readonly HealthOverride[]): void {
    for (const override of [...list, ...this.#newer]) this.#apply(override)
  }

  #apply({ upstream, target, address, isHealthy }: HealthOverride): Record<string, never> {
    this.#monitor.find(upstream)?.setHealth(target, address, isHealthy)
    return {}
  }

  #list(): HealthOverride[] {
    return [...this.#monitor.upstreams].flatMap(({ id: upstream, marked }) =>
      marked.map(([target, address]) => ({ upstream, target, address, isHealthy: false })),
    )
  }
}

/** Returns the replies by the name of the node. */
async function readLists(
  cluster: Pick<Cluster, 'queryAll' | 'members'>,
): Promise<Map<string, HealthOverride[]>> {
  const oldest = aliveByAge(cluster.members())
    .filter((member) => !isInMesh(member))
    .slice(0, dataPlanesQueried)
  const only = (node: { name: string }) => isInMesh(node) || oldest.some(({ name }) => name === node.name)
  const lists = await listOverridesQuery.queryAll(cluster, {}, { isReport: true, limitMs: adoptMs, only })
  return new Map([...lists].flatMap(([name, list]) => (list ? [[name, list]] : [])))
}
