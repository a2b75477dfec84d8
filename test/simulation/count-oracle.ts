// Checks the invariant `counted`: a node that serves and reaches its datastore has a row in `nodes`, so that
// writes count it.
import type { Position } from '../../src/base/stamp.ts'
import type { SimulatedNode } from './node.ts'
import type { World } from './world.ts'

/** As in src/cluster/delivery/heartbeat.ts: the time between heartbeats, and that for catching up. */
const heartbeatMs = 10_000 + 2000
/** The round trips of an inspection or a registration. */
const slackMs = 900
/** A longer gap between two responses could hide a fault or a registration. */
const gapMsMax = 2000

/** Consecutive responses that a node has served without being counted, although it reached the datastore. */
interface Streak {
  readonly sinceMs: number
  readonly lastMs: number
  /** Changes when the node gets or loses the active key, which begins another streak. */
  readonly limitMs: number
}

export class CountOracle {
  readonly #world: World
  readonly #streaks = new WeakMap<SimulatedNode, Streak>()
  /**
   * For each node, the cluster whose intact and writable datastore has last shown that the node lacks the
   * active key.
   */
  readonly #lockedOutOf = new WeakMap<SimulatedNode, string | null>()

  constructor(world: World) {
    this.#world = world
  }

  /** An inspection proves that the node has reached the datastore, whatever faults are under way. */
  watch(node: SimulatedNode): void {
    const { gate } = node
    const judge = gate.requireMigratable.bind(gate)
    gate.requireMigratable = (inspection) => {
      const { flaw, isReadOnly, keyId, cluster } = inspection
      if (node.hasKey(keyId)) this.#lockedOutOf.delete(node)
      else if (!flaw && !isReadOnly) this.#lockedOutOf.set(node, cluster)
      return judge(inspection)
    }
  }

  /** Called when the node has served a request that began at `startMs`, without rejecting it. */
  checkServed(node: SimulatedNode, life: Position | undefined, startMs: number): undefined {
    const world = this.#world
    const { label, name, host } = node
    const row = world.datastore.nodes.get(name)
    const [owner = host] = row?.cluster_listening_address.split(':') ?? []
    // A silent node may still be alive, so this also applies to a node that is cut off.
    if (world.hostNameOf(owner) !== world.hostNameOf(host))
      return world.oracle.fail('counted', `${label} serves, and ${world.hostNameOf(owner)} has taken its row`)
    const isCounted = row !== undefined && row.life === life && row.status !== 'left'
    if (isCounted || node.isLeaving || !this.#reaches(node)) return void this.#streaks.delete(node)
    const { sinceMs, limitMs } = this.#extendStreak(node)
    if (startMs - sinceMs <= limitMs) return
    world.oracle.fail('counted', `${label} reaches the datastore, and has served uncounted since ${sinceMs}`)
  }

  #extendStreak(node: SimulatedNode): Streak {
    const { now } = this.#world.scheduler
    const limitMs = this.#limitMs(node)
    const last = this.#streaks.get(node)
    const goesOn = last?.limitMs === limitMs && now - last.lastMs < gapMsMax
    const streak = { sinceMs: goesOn ? last.sinceMs : now, lastMs: now, limitMs }
    this.#streaks.set(node, streak)
    return streak
  }

  /**
   * A missing key does not make a datastore unreachable, but control planes without the key cut off a data
   * plane that has it.
   */
  #reaches(node: SimulatedNode): boolean {
    const { datastore, nodes } = this.#world
    const { cluster } = datastore.head
    if (datastore.state(node.applied.digest)?.cluster !== cluster) return false
    if (this.#lockedOutOf.get(node) === cluster) return true
    if (this.#world.isCutOff(node.host)) return false
    const carries = (one: SimulatedNode) =>
      this.#world.carriers.includes(one.host) && one.serves() && (this.#hasKey(one) || !this.#hasKey(node))
    return !node.dataPlane || nodes.some(carries)
  }

  /**
   * Each read of the head shows that a key is missing, but only a heartbeat shows that the row is missing.
   */
  #limitMs(node: SimulatedNode): number {
    const { heartbeatIntervalMs } = node.settings
    return slackMs + heartbeatIntervalMs + (this.#hasKey(node) ? heartbeatMs + heartbeatIntervalMs : 0)
  }

  #hasKey(node: SimulatedNode): boolean {
    return node.hasKey(this.#world.datastore.head.sealing.activation.key_id)
  }
}
