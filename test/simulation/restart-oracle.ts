// Checks the invariants that outlive a process: a node that starts from its copy is bound by the
// acknowledgements of all earlier processes in its directory, and by the writes that were reported as
// complete.
import type { Position } from '../../src/base/stamp.ts'
import type { NodeRow, State } from './datastore.ts'
import type { Directory, SimulatedNode } from './node.ts'
import { isAtOrAfter } from './truth.ts'
import type { World } from './world.ts'

export class RestartOracle {
  readonly #world: World
  readonly #acknowledged = new Map<Directory, readonly State[]>()
  readonly #complete: State[] = []
  #areLeasesBroken = false

  constructor(world: World) {
    this.#world = world
  }

  /**
   * After a clock is set or a row of `nodes` is lost, a lease no longer proves that writers count its node.
   */
  breakLeases(): void {
    this.#areLeasesBroken = true
  }

  onAcknowledged({ directory }: SimulatedNode, state: State): void {
    this.#acknowledged.set(directory, [...(this.#acknowledged.get(directory) ?? []), state])
  }

  onComplete(state: State): void {
    this.#complete.push(state)
  }

  /** A node that has loaded another history from the datastore is not bound by the lost one any more. */
  onLoaded({ directory }: SimulatedNode, loaded: State): void {
    // A restore may have brought its former cluster back since the load began.
    const binds = (state: State) =>
      isAtOrAfter(loaded, state) || (state.cluster === loaded.cluster && !this.#isLost(state))
    this.#acknowledged.set(directory, this.#acknowledged.get(directory)?.filter(binds) ?? [])
  }

  /** C2: the node serves at `state`, at its start or after a jump. */
  checkAcknowledged({ directory, label }: SimulatedNode, state: State): void {
    const missing = this.#acknowledged.get(directory)?.findLast((one) => !isAtOrAfter(state, one))
    if (!missing) return
    this.#world.oracle.fail(
      'C2',
      `${label} serves at ${state.position}, and has acknowledged ${missing.position}`,
    )
  }

  /**
   * The node begins to serve at `state` from its copy, in a generation that an earlier process registered.
   */
  checkResumed(node: SimulatedNode, name: string, life: Position, state: State): undefined {
    const { oracle, datastore } = this.#world
    const what = `${node.label} resumes its life ${life} at ${state.position}`
    if (node.settings.onStale === 'refuse') return oracle.fail('refuse', `${what}, although it must refuse`)
    if (node.settings.copy?.start === 'always' || this.isExcused(name, life, node)) return
    const missed = this.findMissed(state)
    if (missed) return oracle.fail('C9', `${what}; ${missed.position} was complete`)
    const row = datastore.nodes.get(name)
    if (row?.status === 'left') return oracle.fail('lease', `${what}, and has left`)
    if (!row || datastore.isExpired(row)) return oracle.fail('lease', `${what}, and its row has expired`)
  }

  /** Returns true if the node's lease does not prove that writers have counted it. */
  isExcused(name: string, life: Position, node: SimulatedNode): boolean {
    return this.#areLeasesBroken || this.#wasOusted(name, life, node)
  }

  /** Returns a write that was reported as complete, and that `state` lacks. */
  findMissed(state: State): State | undefined {
    return this.#complete.findLast((one) => !isAtOrAfter(state, one))
  }

  #isLost(state: State): boolean {
    return !isAtOrAfter(this.#world.datastore.head, state)
  }

  /**
   * Returns true if the node was forced out, or another machine took its name. Its disk has no record of
   * that.
   */
  #wasOusted(name: string, life: Position, { host }: SimulatedNode): boolean {
    for (
      let state = this.#world.datastore.head;
      state.before && state.position > life;
      state = state.before
    ) {
      const rows = state.changes.flatMap(({ entity, new: row }) => (entity === 'nodes' && row ? [row] : []))
      const ousts = (row: NodeRow) =>
        row.name === name && (row.forced_at !== null || !row.cluster_listening_address.startsWith(`${host}:`))
      if ((rows as unknown as NodeRow[]).some(ousts)) return true
    }
    return false
  }
}
