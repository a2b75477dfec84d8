// The addresses of one tier of an upstream, in one worker. The algorithm and the threshold apply to each
// group alone, so adding a standby changes nothing for the primaries.
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { HashRing } from './hash-ring.ts'
import type { TargetAddress } from './target-address.ts'
import { type BalancerSettings, isEnough, shareOf } from './upstream-state.ts'
import { Wheel } from './wheel.ts'

/**
 * With more addresses, the better of two is chosen instead of the best of all. That costs the same for any
 * number, and threads that choose at the same time don't all find the same one.
 */
const comparedMax = 16
/**
 * Turns of the wheel that a retry takes to find an address that was not tried, before it takes the next one
 * in order.
 */
const turnsMax = 8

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
  #wheel: Wheel | undefined
  /** Made for the first hashed request. */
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

  get onTrial(): readonly TargetAddress[] {
    return this.#state.addresses.filter(({ memory }) => !memory.isGone && memory.isOnTrial)
  }

  /** Reads the verdicts, which then hold until the next call. */
  findAvailable(): void {
    const { addresses, settings } = this.#state
    const present = addresses.filter(({ memory }) => !memory.isGone)
    const available = present.filter(({ memory }) => memory.isAvailable)
    this.#availableShare = shareOf(available, present)
    this.#available = isEnough(this.#availableShare, settings) ? available : []
    // A new wheel, since the turns of a missing address must not all go to the next one.
    this.#wheel = new Wheel(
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
          (address) => address.memory.isAvailable && !tried.includes(address),
        )
      case 'least-connections':
        return this.#leastLoaded(available, tried, undefined)
      case 'latency':
        return this.#leastLoaded(available, tried, this.#deps.clock.monotonic())
      default:
        return available[this.#nextTurn(available, tried)]
    }
  }

  /** False if hashing would give the value to another address, whose client must not be moved for a trial. */
  mayOwn(address: TargetAddress, value: string): boolean {
    if (this.#state.settings.algorithm !== 'consistent-hashing') return true
    return this.#hashRing().find(value, (one) => one === address || one.memory.isAvailable) === address
  }

  #hashRing(): HashRing<TargetAddress> {
    this.#ring ??= new HashRing(this.#state.addresses, this.#state.targets, this.#state.settings.slots)
    return this.#ring
  }

  /** Returns the index of an address that was not tried. At least one was not. */
  #nextTurn(available: readonly TargetAddress[], tried: readonly TargetAddress[]): number {
    const wheel = this.#wheel as Wheel
    let i = wheel.next()
    if (tried.length === 0) return i
    const isTried = () => tried.includes(available[i] as TargetAddress)
    for (let turns = 1; isTried() && turns < turnsMax; turns++) i = wheel.next()
    while (isTried()) i = (i + 1) % available.length
    return i
  }

  /**
   * An address that fails at once has few open requests, and would attract all others. So an address that
   * fails often, or has no response time yet, competes only in its own turn: it never gets more than
   * round-robin would give it.
   * @param now  undefined to compare open requests alone
   */
  #leastLoaded(
    available: readonly TargetAddress[],
    tried: readonly TargetAddress[],
    now: number | undefined,
  ): TargetAddress {
    const turn = this.#nextTurn(available, tried)
    const isScanned = available.length <= comparedMax
    let best = available[turn] as TargetAddress
    let lowest = loadOf(best, now)
    const rivals = isScanned ? available.length - 1 : 1
    for (let i = 1; i <= rivals; i++) {
      const next = isScanned
        ? (turn + i) % available.length
        : (this.#wheel as Wheel).draw(this.#deps.random.fraction())
      const rival = available[next] as TargetAddress
      const { memory } = rival
      if (memory.isDoubted || (now !== undefined && !memory.times.isMeasured) || tried.includes(rival))
        continue
      const load = loadOf(rival, now)
      if (load >= lowest) continue
      best = rival
      lowest = load
    }
    return best
  }
}

function loadOf({ memory, weight }: TargetAddress, now: number | undefined): number {
  const cost = now === undefined ? 1 : memory.times.expectedMs(now)
  return (cost * (memory.open + 1)) / weight
}
