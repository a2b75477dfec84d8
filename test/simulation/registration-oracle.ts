// Checks the invariant `remembered`: a failover removes no node, and a row that is written back replaces no
// newer one.
import type { Position } from '../../src/base/stamp.ts'
import type { State } from './datastore.ts'
import type { SimulatedNode } from './node.ts'
import { isAtOrAfter } from './truth.ts'
import type { World } from './world.ts'

/** A read of the rows and a few writes. */
const writeBackMs = 1200
/** Below the time to live of a row, after which a node forgets a registration. */
const rememberedMs = 50_000

/** A registration whose event a node has applied. */
interface Seen {
  readonly name: string
  readonly life: Position
  readonly state: State
}

export class RegistrationOracle {
  readonly #world: World
  readonly #seen = new WeakMap<SimulatedNode, Map<string, Seen>>()
  /** The registrations of which a node has found out that they are lost. */
  readonly #lost = new WeakMap<SimulatedNode, readonly Seen[]>()
  /** The time at which each name last left or was removed, in any history. */
  readonly #endedAtMs = new Map<string, number>()
  /** The last commit that registered or removed each name. */
  readonly #decided = new Map<string, { readonly state: State; readonly losses: number }>()
  readonly #everRegistered = new Set<string>()
  #losses = 0

  constructor(world: World) {
    this.#world = world
    world.datastore.watchers.add((state) => this.#onCommit(state))
  }

  watch(node: SimulatedNode): void {
    const { cluster } = node.agent
    const forceLeave = cluster.forceLeave.bind(cluster)
    cluster.forceLeave = (name, prune) => {
      const note = () => this.#endedAtMs.set(name, this.#world.scheduler.now)
      note()
      return forceLeave(name, prune).finally(note)
    }
    if (!node.dataPlane) this.#seen.set(node, new Map())
  }

  onLoss(): void {
    this.#losses++
  }

  onApplied(node: SimulatedNode, state: State): void {
    for (const { entity, new: row } of state.changes) {
      if (entity !== 'nodes' || row?.life !== null) continue
      const name = String(row.name)
      this.#seen.get(node)?.set(name, { name, life: state.registered.get(name) as Position, state })
    }
  }

  /** The node has loaded `state`, and knows that it may be of another history. */
  onOtherHistory(node: SimulatedNode, state: State): void {
    const world = this.#world
    const seen = [...(this.#seen.get(node)?.values() ?? [])]
    this.#lost.set(
      node,
      seen.filter((one) => !isAtOrAfter(state, one.state)),
    )
    const [losses, loadedAtMs] = [this.#losses, world.scheduler.now]
    world.scheduler.after(writeBackMs, () => {
      // The failover itself is a disturbance, which has ended if the node could load.
      if (losses !== this.#losses || !node.serves() || world.wasDisturbedSince(node.host, loadedAtMs)) return
      for (const { name } of this.#owed(node))
        if (!world.datastore.head.registered.has(name))
          world.oracle.fail('remembered', `${node.label} has not written back the registration of ${name}`)
    })
  }

  /** @param counted  the names that the response to the write of `state` has counted */
  checkWrite(node: SimulatedNode, state: State, counted: readonly string[], what: string): void {
    const { datastore, oracle, marks } = this.#world
    if (!isAtOrAfter(datastore.head, state)) return
    for (const { name, state: registered } of this.#owed(node)) {
      if (state.at <= registered.at) continue
      marks.note('write: after a lost registration')
      if (!counted.includes(name)) oracle.fail('remembered', `${what}; ${name} has only lost its row`)
    }
  }

  /** Returns true if the node has a reason to count a name that a commit has not found. */
  mayDoubt(node: SimulatedNode, name: string): boolean {
    return name !== node.name && this.#lost.has(node) && this.#everRegistered.has(name)
  }

  /** Returns the lost registrations under which another node still runs. */
  #owed(node: SimulatedNode): Seen[] {
    const { nodes, datastore, scheduler, marks } = this.#world
    // Only the times of two rows show which of them is the earlier one.
    if (marks.counts.has('fault: clock of the datastore set')) return []
    if (marks.counts.has('fault: emptied') || datastore.condition !== 'whole') return []
    return (this.#lost.get(node) ?? []).filter(
      ({ name, life, state }) =>
        name !== node.name &&
        scheduler.now - state.at < rememberedMs &&
        (this.#endedAtMs.get(name) ?? Number.NEGATIVE_INFINITY) < state.at &&
        nodes.some((one) => one.name === name && one.life === life && !one.isLeaving),
    )
  }

  #onCommit(state: State): void {
    const { oracle, marks } = this.#world
    for (const { entity, old, new: row } of state.changes) {
      if (entity !== 'nodes') continue
      const name = String((row ?? old)?.name)
      const hasEnded = !row || row.status === 'left'
      if (hasEnded) this.#endedAtMs.set(name, state.at)
      else this.#everRegistered.add(name)
      if (hasEnded || row.life === null) this.#decided.set(name, { state, losses: this.#losses })
      else if (old && old.life !== row.life) {
        marks.note('row: written back over an earlier one')
        // See `#owed`.
        if (marks.counts.has('fault: clock of the datastore set')) continue
        const decided = this.#decided.get(name)
        if (decided?.losses === this.#losses && isAtOrAfter(state, decided.state))
          oracle.fail('remembered', `a lost row of ${name} has undone change ${decided.state.position}`)
      }
    }
  }
}
