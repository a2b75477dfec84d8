// A tier of an upstream that prefers the zone of this node. The zone changes only the order of choice:
// the threshold and the trials see all addresses, as in any group.
import { AddressGroup, type GroupDeps, type GroupState } from './address-group.ts'
import type { TargetAddress } from './target-address.ts'

/**
 * A near server gets at most this multiple of its usual load, and further requests leave the zone. Envoy's
 * overprovisioning factor has the same value.
 */
const nearLoadMax = 1.4

export class ZonedGroup extends AddressGroup {
  readonly #zone: string
  readonly #near: AddressGroup
  readonly #far: AddressGroup
  readonly #random: GroupDeps['random']

  constructor(zone: string, state: GroupState, deps: GroupDeps) {
    super(state, deps)
    const settings = { ...state.settings, threshold: 0 }
    const { near = [], far = [] } = Object.groupBy(state.addresses, (one) =>
      one.zone === zone ? 'near' : 'far',
    )
    this.#zone = zone
    this.#near = new AddressGroup({ ...state, settings, addresses: near }, deps)
    this.#far = new AddressGroup({ ...state, settings, addresses: far }, deps)
    this.#random = deps.random
  }

  override findAvailable(): void {
    super.findAvailable()
    this.#near.findAvailable()
    this.#far.findAvailable()
  }

  override choose(
    tried: readonly TargetAddress[],
    value: string,
    leavesZone = false,
  ): TargetAddress | undefined {
    const isNear = !leavesZone && this.#wantsNear(tried.at(-1))
    const [wanted, other] = isNear ? [this.#near, this.#far] : [this.#far, this.#near]
    if (wanted.hasUntried(tried)) return wanted.choose(tried, value)
    // Both sides can be empty, if another thread has changed a verdict during `findAvailable`.
    return other.hasUntried(tried) ? other.choose(tried, value) : super.choose(tried, value)
  }

  /** A retry changes sides, or a dead zone could use up all retries before health checks notice it. */
  #wantsNear(failed: TargetAddress | undefined): boolean {
    if (failed) return failed.zone !== this.#zone
    const near = nearLoadMax * this.#near.availableShare
    const far = nearLoadMax * this.#far.availableShare
    // If the far servers cannot take the rest either, both sides share the overload, as in Envoy.
    return this.#random.fraction() * Math.min(1, near + far) < near
  }
}
