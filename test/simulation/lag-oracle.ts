// Checks the invariant `current`: no data plane stays behind a control plane that it can reach and that can
// sponsor it (supply its configuration during an outage).
import type { State } from './datastore.ts'
import type { SimulatedNode } from './node.ts'
import type { CopyFile } from './storage.ts'
import { isAtOrAfter } from './truth.ts'
import type { World } from './world.ts'

interface Lag {
  readonly state: State
  readonly sinceMs: number
  readonly faultSteps: number
}

const lookMs = 500

/** A failed transfer and the follower's backoff take 5 s each. */
const linkedLimitMs = 12_000

/** A link is given up after 10 s of silence, and the search for another one backs off for 5 s. */
const unlinkedLimitMs = 27_000

export class LagOracle {
  readonly #world: World
  /** By the labels of both nodes. */
  #lags = new Map<string, Lag>()

  constructor(world: World) {
    this.#world = world
    // The transfer of a large copy in pages of two rows can take any time.
    if (world.plan.dataPlanes && !world.plan.settings.isLarge) this.#lookLater()
  }

  /** A snapshot may only drop changes that the datastore has lost. */
  checkSnapshot({ label }: SimulatedNode, before: State, state: State): void {
    const { datastore, oracle } = this.#world
    if (isAtOrAfter(state, before)) return
    if (isAtOrAfter(datastore.head, before) || state.position <= before.position)
      oracle.fail(
        'current',
        `${label} goes from ${before.position} to a snapshot at ${state.position} that lacks it`,
      )
  }

  #lookLater(): void {
    this.#world.scheduler.after(lookMs, () => {
      const before = this.#lags
      this.#lags = new Map()
      const fit = this.#world.nodes.filter((node) => this.#isFit(node))
      for (const dataPlane of fit.filter((node) => node.dataPlane))
        for (const controlPlane of fit.filter((node) => this.#canSponsor(node, dataPlane)))
          this.#check(dataPlane, controlPlane, before)
      this.#lookLater()
    })
  }

  #check(dataPlane: SimulatedNode, controlPlane: SimulatedNode, before: ReadonlyMap<string, Lag>): void {
    const { datastore, scheduler, oracle, faultSteps } = this.#world
    const [own, ahead] = [dataPlane, controlPlane].map(({ applied }) => datastore.state(applied.digest))
    if (!own || !ahead || own === ahead || !isAtOrAfter(ahead, own)) return
    const pair = `${dataPlane.label} stays behind ${controlPlane.label}`
    const known = before.get(pair)
    const isSame = known?.faultSteps === faultSteps && !isAtOrAfter(own, known.state)
    const lag = isSame ? known : { state: ahead, sinceMs: scheduler.now, faultSteps }
    this.#lags.set(pair, lag)
    const isLinked = dataPlane.dataPlane?.uplink.carrier === controlPlane.name
    const linked = `${pair}, which it is linked to`
    const link = (isSame && before.get(linked)) || { ...lag, sinceMs: scheduler.now }
    if (isLinked) this.#lags.set(linked, link)
    if (scheduler.now - lag.sinceMs > unlinkedLimitMs) oracle.fail('current', `${pair} at ${own.position}`)
    if (scheduler.now - link.sinceMs > linkedLimitMs) oracle.fail('current', `${linked}, at ${own.position}`)
  }

  #isFit(node: SimulatedNode): boolean {
    const isHealthy = node.directory.disk?.isHealthySince(this.#world.scheduler.now - lookMs) === true
    return node.serves() && node.process.state === 'running' && isHealthy
  }

  #canSponsor({ host, agent, directory }: SimulatedNode, dataPlane: SimulatedNode): boolean {
    const { carriers, network } = this.#world
    if (!carriers.includes(host) || !network.isClear(host, dataPlane.host)) return false
    if (!dataPlane.hasKey(directory.disk?.peek<CopyFile>('copy')?.state.keyId)) return false
    return (
      agent.isUnreachable() && agent.copy?.completeId !== undefined && !agent.cluster.registration.excluded
    )
  }
}
