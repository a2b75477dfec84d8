// Checks the invariant `sponsored`: a write that does not report the sponsor as lagging has reached the
// sponsor's data planes. A sponsor is a control plane that vouches for a new data plane during an outage.
import type { Position } from '../../src/base/stamp.ts'
import type { WriteResult } from '../../src/datastore/rows/store.ts'
import type { State } from './datastore.ts'
import type { SimulatedNode } from './node.ts'
import { isAtOrAfter } from './truth.ts'
import type { World } from './world.ts'

interface Sponsor {
  readonly node: SimulatedNode
  readonly name: string
  readonly life: Position
}

export class SponsorOracle {
  readonly #world: World
  /** By the name of the data plane. */
  readonly #sponsors = new Map<string, Sponsor>()

  constructor(world: World) {
    this.#world = world
  }

  onSponsored(node: SimulatedNode, dataPlane: string): void {
    this.#sponsors.set(dataPlane, { node, name: node.name, life: node.life })
  }

  /** The data plane begins to serve at `state`, in its first run or a later one. */
  checkStart(node: SimulatedNode, name: string, state: State): undefined {
    const { oracle } = this.#world
    const what = `${node.label} serves at ${state.position} without a registration`
    if (node.settings.onStale === 'refuse') return oracle.fail('refuse', `${what}, although it must refuse`)
    const sponsor = this.#sponsors.get(name)
    if (node.settings.copy?.start === 'always') return
    if (!sponsor) return oracle.fail('sponsored', `${what}, and without a sponsor`)
    if (this.#isExcused(sponsor, node)) return
    const missed = oracle.restarts.findMissed(state)
    if (missed) oracle.fail('sponsored', `${what}; ${missed.position} was complete`)
  }

  /** Called when a write that has committed `state` returns. */
  checkWrite(state: State, recipients: WriteResult['nodes'], lagging: readonly string[], what: string): void {
    const { nodes, datastore, oracle, marks } = this.#world
    for (const node of nodes) {
      const sponsor = this.#sponsors.get(node.name)
      if (!sponsor || node.servesSinceMs === undefined || wasRegistered(node.name, state)) continue
      if (this.#isExcused(sponsor, node)) continue
      const row = datastore.nodes.get(sponsor.name)
      const hasExpired = recipients.some(({ name, expired }) => name === sponsor.name && expired)
      if (!row || hasExpired || datastore.isExpired(row)) continue
      const isNamed = lagging.includes(sponsor.name)
      marks.note(isNamed ? 'write: names a sponsor' : 'write: passed on by a sponsor')
      if (isNamed || isAtOrAfter(datastore.state(node.applied.digest) as State, state)) continue
      oracle.fail('sponsored', `${what}; ${node.label} serves at ${node.applied.position}`)
    }
  }

  /**
   * The guarantee ends if an operator, a clone or a failover has removed the row of the sponsor or of the
   * data plane.
   */
  #isExcused({ node, name, life }: Sponsor, dataPlane: SimulatedNode): boolean {
    const { restarts } = this.#world.oracle
    return restarts.isExcused(name, life, node) || restarts.isExcused(dataPlane.name, 0, dataPlane)
  }
}

function wasRegistered(name: string, state: State): boolean {
  for (let one: State | undefined = state; one; one = one.before) if (one.registered.has(name)) return true
  return false
}
