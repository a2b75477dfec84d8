// Chooses between the addresses of one upstream, in one worker.
import type { Clock } from '../base/clock.ts'
import type { Random } from '../base/random.ts'
import { HashRing } from './hash-ring.ts'
import { type Outcome, outcomeOf, statusFailure } from './health.ts'
import { TargetAddress } from './target-address.ts'
import { type BalancerSettings, isEnough, type RequestNews, type UpstreamState } from './upstream-state.ts'
import { Wheel } from './wheel.ts'

/**
 * With more addresses, the better of two is chosen instead of the best of all. That costs the same for any number, and threads
 * that choose at the same time don't all find the same one.
 */
const comparedMax = 16
/** Turns of the wheel that a retry takes to find an address that was not tried, before it takes the next one in order. */
const turnsMax = 8
/** Time between two messages about failures of one address. A message for each request would keep the main thread busy. */
const newsIntervalMs = 1000

export interface BalancerOptions {
  /** From 1. */
  readonly worker: number
  readonly random: Pick<Random, 'fraction'>
  readonly clock: Pick<Clock, 'monotonic'>
  /** Called for each request that changes the verdict of an address, and for some that fail. */
  readonly onNews: (address: TargetAddress, news: RequestNews) => void
}

export class Balancer {
  readonly #options: BalancerOptions
  #state!: UpstreamState
  #epoch!: Int32Array
  /** The one for which `#available` holds; undefined after a change of the addresses. */
  #epochSeen: number | undefined
  #addresses: readonly TargetAddress[] = []
  #available: readonly TargetAddress[] = []
  #wheel: Wheel | undefined
  /** Made for the first hashed request. */
  #ring: HashRing<TargetAddress> | undefined
  /** Made for the first request that waits. */
  #change: PromiseWithResolvers<void> | undefined

  constructor(state: UpstreamState, options: BalancerOptions) {
    this.#options = options
    this.update(state)
  }

  get name(): string {
    return this.#state.name
  }

  get settings(): BalancerSettings {
    return this.#state.settings
  }

  get addresses(): readonly TargetAddress[] {
    return this.#addresses
  }

  get formerName(): string | undefined {
    return this.#state.formerName
  }

  /** True if more addresses may come, since a name is being looked up. */
  get isResolving(): boolean {
    return this.#state.isResolving
  }

  /** Resolves after the next `update` or `wake`. */
  nextChange(): Promise<void> {
    this.#change ??= Promise.withResolvers()
    return this.#change.promise
  }

  /** Lets the requests that wait for addresses look again. */
  wake(): void {
    this.#change?.resolve()
    this.#change = undefined
  }

  update(state: UpstreamState): void {
    this.wake()
    const before = new Map(this.#addresses.map((address) => [address.id, address]))
    this.#state = state
    this.#epoch = new Int32Array(state.epoch)
    this.#epochSeen = undefined
    this.#ring = undefined
    this.#addresses = state.addresses.map((next) => {
      const address = before.get(next.id) ?? new TargetAddress(next)
      address.host = next.host
      address.weight = next.weight
      return address
    })
  }

  /**
   * Returns undefined if too few addresses are available.
   * @param tried  come again only when all others were tried
   * @param value  for consistent hashing
   */
  choose(tried: readonly TargetAddress[], value = ''): TargetAddress | undefined {
    const epoch = Atomics.load(this.#epoch, 0)
    if (epoch !== this.#epochSeen) this.#findAvailable(epoch)
    const available = this.#available
    if (available.length < 2) return available[0]
    const isOpen = tried.length === 0 || available.some((address) => !tried.includes(address))
    return this.#chooseOf(available, isOpen ? tried : [], value)
  }

  #chooseOf(
    available: readonly TargetAddress[],
    tried: readonly TargetAddress[],
    value: string,
  ): TargetAddress | undefined {
    switch (this.#state.settings.algorithm) {
      case 'consistent-hashing':
        this.#ring ??= new HashRing(this.#addresses, this.#state.targets, this.#state.settings.slots)
        return this.#ring.find(value, (address) => address.memory.isAvailable && !tried.includes(address))
      case 'least-connections':
        return this.#leastLoaded(available, tried, () => 1)
      case 'latency':
        return this.#leastLoaded(available, tried, latencyRule(available))
      default:
        return available[this.#nextTurn(available, tried)]
    }
  }

  /** Counts a request until `end`. The address may be gone already: see `isOpen`. */
  begin({ memory }: TargetAddress): void {
    memory.addOpen(this.#options.worker, 1)
  }

  end({ memory }: TargetAddress): void {
    memory.addOpen(this.#options.worker, -1)
  }

  /** Records the status of a response. */
  onStatus(address: TargetAddress, status: number): void {
    const outcome = outcomeOf(status, this.#state.settings.passive)
    if (outcome) this.report(address, outcome)
    else if (status >= 500) this.#tell(address, { outcome: statusFailure(status), isNewVerdict: false })
  }

  report(address: TargetAddress, outcome: Outcome): void {
    const { report } = outcome
    const isNewVerdict = address.memory.report(report, this.#state.settings.passive.limits[report])
    if (isNewVerdict) Atomics.add(this.#epoch, 0, 1)
    if (isNewVerdict || report !== 'success') this.#tell(address, { outcome, isNewVerdict })
  }

  #tell(address: TargetAddress, news: RequestNews): void {
    const now = this.#options.clock.monotonic()
    if (!news.isNewVerdict && now - address.toldAt < newsIntervalMs) return
    address.toldAt = now
    this.#options.onNews(address, news)
  }

  #findAvailable(epoch: number): void {
    const present = this.#addresses.filter(({ memory }) => !memory.isGone)
    const available = present.filter(({ memory }) => memory.isAvailable)
    const { settings } = this.#state
    this.#available = isEnough(available, { addresses: present, settings }) ? available : []
    // A new wheel, since the turns of a missing address must not all go to the next one.
    this.#wheel = new Wheel(
      this.#available.map(({ weight }) => weight),
      this.#options.random.fraction(),
    )
    this.#epochSeen = epoch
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

  #leastLoaded(
    available: readonly TargetAddress[],
    tried: readonly TargetAddress[],
    costOf: (address: TargetAddress) => number,
  ): TargetAddress | undefined {
    const first = this.#nextTurn(available, tried)
    const isScanned = available.length <= comparedMax
    let best: TargetAddress | undefined
    let lowest = Number.POSITIVE_INFINITY
    const compared = isScanned ? available.length : 2
    for (let i = 0; i < compared; i++) {
      const next = isScanned
        ? (first + i) % available.length
        : i === 0
          ? first
          : this.#nextTurn(available, tried)
      const address = available[next] as TargetAddress
      if (tried.includes(address)) continue
      const load = (costOf(address) * (address.memory.open + 1)) / address.weight
      if (load >= lowest) continue
      best = address
      lowest = load
    }
    return best
  }
}

/** An address without responses counts as average, or it would get all requests until the first one. */
function latencyRule(available: readonly TargetAddress[]): (address: TargetAddress) => number {
  let sum = 0
  let count = 0
  // A few are enough for an average.
  for (let i = 0; i < available.length && i < comparedMax; i++) {
    const { latency } = (available[i] as TargetAddress).memory
    if (latency === 0) continue
    sum += latency
    count++
  }
  const average = count === 0 ? 1 : sum / count
  return ({ memory }) => memory.latency || average
}
