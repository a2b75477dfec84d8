// A tier of an upstream that prefers the zone of this node. The zone changes only the order of choice:
// the threshold and the trials see all addresses, as in any group.
import { AddressGroup, type GroupDeps, type GroupState } from './address-group.ts'
import type { TargetAddress } from './target-address.ts'

/**
 * A server in this zone gets at most this multiple of its normal load, and further requests leave the zone.
 * Envoy's overprovisioning factor has the same value.
 */
const localLoadMax = 1.4

export class ZonedGroup extends AddressGroup {
  readonly #zone: string
  readonly #local: AddressGroup
  readonly #remote: AddressGroup
  readonly #random: GroupDeps['random']

  constructor(zone: string, state: GroupState, deps: GroupDeps) {
    super(state, deps)
    const settings = { ...state.settings, threshold: 0 }
    const { near: local = [], far: remote = [] } = Object.groupBy(state.addresses, (one) =>
      one.zone === zone ? 'near' : 'far',
    )
    this.#zone = zone
    this.#local = new AddressGroup({ ...state, settings, addresses: local }, deps)
    this.#remote = new AddressGroup({ ...state, settings, addresses: remote }, deps)
    this.#random = deps.random
  }

  override findAvailable(): void {
    super.findAvailable()
    this.#local.findAvailable()
    this.#remote.findAvailable()
  }

  override choose(
    tried: readonly TargetAddress[],
    value: string,
    leavesZone = false,
  ): TargetAddress | undefined {
    const isLocal = !leavesZone && this.#prefersLocal(tried.at(-1))
    const [wanted, other] = isLocal ? [this.#local, this.#remote] : [this.#remote, this.#local]
    if (wanted.hasUntried(tried)) return wanted.choose(tried, value)
    // Both sides can be empty, if another thread has changed a health status during `findAvailable`.
    return other.hasUntried(tried) ? other.choose(tried, value) : super.choose(tried, value)
  }

  /**
   * A retry switches between this zone and the others, or a dead zone could use up all retries before health
   * checks notice it.
   */
  #prefersLocal(failed: TargetAddress | undefined): boolean {
    if (failed) return failed.zone !== this.#zone
    const local = localLoadMax * this.#local.availableShare
    const remote = localLoadMax * this.#remote.availableShare
    // If the remote servers cannot take the rest either, both sides share the overload, as in Envoy.
    return this.#random.fraction() * Math.min(1, local + remote) < local
  }
}
