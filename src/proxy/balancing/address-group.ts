// The addresses of one tier (primaries or standbys) of an upstream, in one worker. The algorithm and the
// health threshold apply to each group separately, so adding a standby changes nothing for the primaries.
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { HashRing } from './hash-ring.ts'
import type { TargetAddress } from './target-address.ts'
import { type BalancerSettings, isEnough, shareOf } from './upstream-state.ts'
import { WeightedRoundRobin } from './weighted-round-robin.ts'

/**
 * With more addresses than this, the better of two is chosen instead of the best of all (power of two
 * choices). That costs the same for any number, and threads that choose at the same time don't all pick the
 * same address.
 */
const comparedMax = 16
/**
 * The round-robin steps that a retry takes to find an untried address, before it takes the next address in
 * list order.
 */
const roundRobinStepsMax = 8

export interface GroupState {
  readonly addresses: readonly TargetAddress[]
  /** The number of the group's targets, including targets without an address or with the weight 0. */
  readonly targets: number
  readonly settings: BalancerSettings
}

export interface GroupDeps {
  readonly random: Pick<Random, 'fraction'>
  readonly clock: Pick<Clock, 'monotonic'>
}

export class AddressGroup {
  readonly #state: GroupState
  readonly #deps: GroupDeps
  #available: readonly TargetAddress[] = []
  #availableShare = 0
  /** The weighted round-robin order of the available addresses. */
  #wheel: WeightedRoundRobin | undefined
  /** Created for the first hashed request. */
  #ring: HashRing<TargetAddress> | undefined

  constructor(state: GroupState, deps: GroupDeps) {
    this.#state = state
    this.#deps = deps
  }

  get isServing(): boolean {
    return this.#available.length > 0
  }

  /** The available part of the weight, from 0 to 1. */
  get availableShare(): number {
    return this.#availableShare
  }

  /**
   * The unhealthy addresses that may get a trial: a client's request that tests whether they have recovered.
   */
  get onTrial(): readonly TargetAddress[] {
    return this.#state.addresses.filter(({ state }) => !state.isRemoved && state.isOnTrial)
  }

  /** Reads the health of each address from shared memory. The result is used until the next call. */
  findAvailable(): void {
    const { addresses, settings } = this.#state
    const present = addresses.filter(({ state }) => !state.isRemoved)
    const available = present.filter(({ state }) => state.isAvailable)
    this.#availableShare = shareOf(available, present)
    this.#available = isEnough(this.#availableShare, settings) ? available : []
    // Rebuild the round-robin order, since the share of an unavailable address must not all go to the next
    // address.
    this.#wheel = new WeightedRoundRobin(
      this.#available.map(({ weight }) => weight),
      this.#deps.random.fraction(),
    )
  }

  hasUntried(tried: readonly TargetAddress[]): boolean {
    return this.#available.some((address) => !tried.includes(address))
  }

  /** @param tried  must leave at least one available address */
  choose(tried: readonly TargetAddress[], value: string, _leavesZone?: boolean): TargetAddress | undefined {
    const available = this.#available
    if (available.length < 2) return available[0]
    switch (this.#state.settings.algorithm) {
      case 'consistent-hashing':
        return this.#hashRing().find(
          value,
          (address) => address.state.isAvailable && !tried.includes(address),
        )
      case 'least-connections':
        return this.#leastLoaded(available, tried, undefined)
      case 'latency':
        return this.#leastLoaded(available, tried, this.#deps.clock.monotonic())
      default:
        return available[this.#nextRoundRobinIndex(available, tried)]
    }
  }

  /** False if hashing would map the value to another address, whose client must not be moved for a trial. */
  mayOwn(address: TargetAddress, value: string): boolean {
    if (this.#state.settings.algorithm !== 'consistent-hashing') return true
    return this.#hashRing().find(value, (one) => one === address || one.state.isAvailable) === address
  }

  #hashRing(): HashRing<TargetAddress> {
    this.#ring ??= new HashRing(this.#state.addresses, this.#state.targets, this.#state.settings.slots)
    return this.#ring
  }

  /** Returns the index of an address that was not tried. There must be at least one. */
  #nextRoundRobinIndex(available: readonly TargetAddress[], tried: readonly TargetAddress[]): number {
    const wheel = this.#wheel as WeightedRoundRobin
    let i = wheel.next()
    if (tried.length === 0) return i
    const isTried = () => tried.includes(available[i] as TargetAddress)
    for (let steps = 1; isTried() && steps < roundRobinStepsMax; steps++) i = wheel.next()
    while (isTried()) i = (i + 1) % available.length
    return i
  }

  /**
   * An address that fails immediately has few open requests, and would attract all further requests. So an
   * address that fails often, or has no response time yet, is a candidate only when round-robin selects it:
   * it never gets more than round-robin would give it.
   * @param now  undefined to compare only the open requests
   */
  #leastLoaded(
    available: readonly TargetAddress[],
    tried: readonly TargetAddress[],
    now: number | undefined,
  ): TargetAddress {
    const firstIndex = this.#nextRoundRobinIndex(available, tried)
    const isScanned = available.length <= comparedMax
    let best = available[firstIndex] as TargetAddress
    let lowest = loadOf(best, now)
    const candidates = isScanned ? available.length - 1 : 1
    for (let i = 1; i <= candidates; i++) {
      const next = isScanned
        ? (firstIndex + i) % available.length
        : (this.#wheel as WeightedRoundRobin).draw(this.#deps.random.fraction())
      const candidate = available[next] as TargetAddress
      const { state } = candidate
      if (state.isFailingOften || (now !== undefined && !state.times.isMeasured) || tried.includes(candidate))
        continue
      const load = loadOf(candidate, now)
      if (load >= lowest) continue
      best = candidate
      lowest = load
    }
    return best
  }
}

function loadOf({ state, weight }: TargetAddress, now: number | undefined): number {
  const cost = now === undefined ? 1 : state.times.expectedMs(now)
  return (cost * (state.open + 1)) / weight
}
