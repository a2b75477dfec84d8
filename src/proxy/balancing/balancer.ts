// Chooses between the addresses of one upstream, in one worker. Standbys get a request only if the primaries
// do not serve, or if the request could not connect to any of them.
import QuickLRU from 'quick-lru'
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { AddressGroup } from './address-group.ts'
import { AddressMemory } from './address-memory.ts'
import { isServed, type Outcome, outcomeOf, statusFailure, success } from './health.ts'
import { TargetAddress } from './target-address.ts'
import {
  type AddressState,
  type BalancerSettings,
  byTier,
  failoverTier,
  type RequestNews,
  type UpstreamState,
} from './upstream-state.ts'
import { ZoneComparison } from './zone-comparison.ts'
import { routesMax } from './zone-memory.ts'
import { ZonedGroup } from './zoned-group.ts'

/**
 * Time between two messages about failures of one address. A message for each request would keep the main
 * thread busy.
 */
const newsIntervalMs = 1000
/** A trial that is due waits this long for a request that another address could serve if the trial fails. */
const trialPatienceMs = 2000

const noAddresses: readonly TargetAddress[] = []

export interface BalancerOptions {
  /** The number of this worker, counted from 1. */
  readonly worker: number
  readonly random: Pick<Random, 'fraction'>
  readonly clock: Pick<Clock, 'monotonic'>
  /** Called for each request that changes the verdict of an address, and for some that fail. */
  readonly onNews: (address: TargetAddress, news: RequestNews) => void
}

export class Balancer {
  readonly #options: BalancerOptions
  #state!: UpstreamState
  /** A counter in shared memory, which a thread raises when it changes the health of an address. */
  #epoch!: Int32Array
  /** The epoch at which `#serving` was computed; undefined after a change of the addresses. */
  #epochSeen: number | undefined
  #addresses: readonly TargetAddress[] = []
  /** The groups by their tiers, primaries first. */
  #groups!: ReadonlyMap<number, AddressGroup>
  /** The groups that have enough available addresses, primaries first. */
  #serving: readonly AddressGroup[] = []
  #onTrial: readonly TargetAddress[] = []
  #served = 0
  /** By route. Only an upstream that prefers the zone of this node has any. */
  #comparisons: QuickLRU<unknown, ZoneComparison> | undefined
  #availableNear = 0
  /** The promise of `nextChange`. It exists only while a request waits for addresses. */
  #change: PromiseWithResolvers<void> | undefined
  #isRemoved = false
  /** The result of `withLastTargets` after the removal. */
  #remnant: Balancer | undefined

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

  get preferredZone(): string | undefined {
    return this.#state.preference?.zone
  }

  /** True if more addresses may come, since a name is being looked up. */
  get isResolving(): boolean {
    return this.#state.isResolving
  }

  /** The number of this worker's requests that got a good response. */
  get served(): number {
    return this.#served
  }

  /** Returns undefined unless the upstream prefers the zone of this node. */
  comparisonFor(route: unknown): ZoneComparison | undefined {
    const { preference } = this.#state
    if (!preference) return undefined
    this.#catchUp()
    this.#comparisons ??= new QuickLRU({ maxSize: routesMax })
    let comparison = this.#comparisons.get(route)
    if (!comparison || comparison.isDisplaced) {
      comparison = new ZoneComparison(preference.comparisons, String(route))
      this.#comparisons.set(route, comparison)
    }
    comparison.setNearServers(this.#availableNear)
    return comparison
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

  markRemoved(): void {
    this.#isRemoved = true
  }

  /**
   * Returns this balancer or, once its upstream is removed, a copy with the last addresses and their health.
   * The copy has memory of its own, since these addresses are gone for all other requests.
   */
  withLastTargets(): Balancer {
    if (!this.#isRemoved) return this
    this.#remnant ??= new Balancer(
      { ...this.#state, addresses: this.#state.addresses.map(withOwnMemory), isResolving: false },
      { ...this.#options, worker: 1, onNews: () => undefined },
    )
    return this.#remnant
  }

  update(state: UpstreamState): void {
    this.wake()
    const before = new Map(this.#addresses.map((address) => [address.id, address]))
    this.#state = state
    if (!state.preference) this.#comparisons = undefined
    this.#epoch = new Int32Array(state.epoch)
    this.#epochSeen = undefined
    this.#addresses = state.addresses.map((next) => {
      const address = before.get(next.id) ?? new TargetAddress(next)
      address.host = next.host
      address.weight = next.weight
      address.tier = next.tier ?? 0
      address.zone = next.zone
      address.isFromSrv = next.isFromSrv ?? false
      return address
    })
    const tiers = byTier(this.#addresses, ({ tier }) => tier)
    this.#groups = new Map(tiers.map(([tier, addresses]) => [tier, this.#createGroup(tier, addresses)]))
  }

  #createGroup(tier: number, addresses: readonly TargetAddress[]): AddressGroup {
    const { settings, targets, standbys, preference } = this.#state
    const standbyTargets = standbys?.targets ?? 0
    const state = {
      addresses,
      settings,
      targets: tier < failoverTier ? targets - standbyTargets : standbyTargets,
    }
    return preference
      ? new ZonedGroup(preference.zone, state, this.#options)
      : new AddressGroup(state, this.#options)
  }

  /**
   * Returns undefined if too few addresses are available.
   * @param tried  the addresses of earlier attempts, which are chosen again only if no other is left
   * @param value  for consistent hashing
   * @param heldTier  a tier that keeps the request from all higher tiers
   * @param leavesZone  true to prefer a far address, if the upstream prefers the zone of this node
   */
  choose(
    tried: readonly TargetAddress[],
    value = '',
    heldTier?: number,
    leavesZone = false,
  ): TargetAddress | undefined {
    this.#catchUp()
    const group = tried.length === 0 ? undefined : this.#findUntried(tried, heldTier)
    if (group) return group.choose(tried, value)
    return this.#serving[this.#placeOf(heldTier) ?? 0]?.choose(noAddresses, value, leavesZone)
  }

  /** True if `choose` would return an address that was not tried. */
  hasUntried(tried: readonly TargetAddress[], heldTier?: number): boolean {
    this.#catchUp()
    return this.#findUntried(tried, heldTier) !== undefined
  }

  /** True if a retry after this address leaves the zone, for servers that have not failed lately. */
  hasRefugeFrom({ zone, tier }: TargetAddress): boolean {
    if (zone === undefined || zone !== this.preferredZone) return false
    const far = this.#addresses.filter((address) => address.tier === tier && address.zone !== zone)
    return far.some(({ memory }) => memory.isAvailable && !memory.isDoubted)
  }

  #findUntried(tried: readonly TargetAddress[], heldTier: number | undefined): AddressGroup | undefined {
    const last = this.#placeOf(heldTier) ?? this.#serving.length
    return this.#serving.find((group, i) => i <= last && group.hasUntried(tried))
  }

  /** Returns the tier's index in `#serving`, or 0 if the tier does not serve. */
  #placeOf(tier: number | undefined): number | undefined {
    return tier && Math.max(0, this.#serving.indexOf(this.#groups.get(tier) as AddressGroup))
  }

  /**
   * Returns an unhealthy address whose trial is due, if the request suits it. The caller then has the only
   * trial of the node. While no address is available, every request suits, since it would fail anyway.
   * @param isRepeatable  true if the request can go to another address after any failure
   */
  takeTrial(tried: readonly TargetAddress[], isRepeatable: boolean, value = ''): TargetAddress | undefined {
    this.#catchUp()
    if (this.#onTrial.length === 0) return undefined
    const isServing = this.#serving.length > 0
    if (isServing && tried.length > 0) return undefined
    const now = this.#options.clock.monotonic()
    const dueBy = isServing && !isRepeatable ? now - trialPatienceMs : now
    for (const address of this.#onTrial) {
      const { memory } = address
      if (!memory.trials.isDue(dueBy) || !memory.isOnTrial || tried.includes(address)) continue
      const group = this.#groups.get(address.tier)
      if ((!isServing || group?.mayOwn(address, value)) && memory.trials.take(now)) return address
    }
    return undefined
  }

  /**
   * Counts a request until `end`, and returns its `startedAt` for the calls below. The address may be gone
   * already.
   */
  begin({ memory, zone }: TargetAddress): number | undefined {
    const { preference, settings } = this.#state
    memory.addOpen(this.#options.worker, 1)
    if (preference && zone !== preference.zone) Atomics.add(preference.crossings, 0, 1n)
    if (settings.algorithm !== 'latency') return undefined
    const now = this.#options.clock.monotonic()
    memory.times.onRequest(now)
    return now
  }

  end({ memory }: TargetAddress): void {
    memory.addOpen(this.#options.worker, -1)
  }

  /** Returns true if the passive health checks count the HTTP status as a failure; see `report`. */
  onStatus(address: TargetAddress, status: number, startedAt?: number, isBlamed = false): boolean {
    const outcome = outcomeOf(status, this.#state.settings.passive)
    if (isServed(status, outcome)) this.onServed(address, startedAt)
    else this.onUnserved(address, startedAt)
    if (outcome) return this.report(address, outcome, isBlamed)
    if (status >= 500) this.#tell(address, { outcome: statusFailure(status), isNewVerdict: false })
    return false
  }

  isGood(status: number): boolean {
    return isServed(status, outcomeOf(status, this.#state.settings.passive))
  }

  /**
   * Records a good response to a trial. It bypasses `report`, which could overrule a health verdict that was
   * given during the trial.
   */
  onTrialPassed(address: TargetAddress): void {
    if (!address.memory.passTrial()) return
    Atomics.add(this.#epoch, 0, 1)
    this.#tell(address, { outcome: success, isNewVerdict: true })
  }

  /** Records that the address has begun a good response. */
  onServed(address: TargetAddress, startedAt: number | undefined): void {
    address.servedAt = ++this.#served
    address.memory.lessenDoubt()
    if (startedAt === undefined) return
    const now = this.#options.clock.monotonic()
    address.memory.times.onResponse(now - startedAt, now)
  }

  /**
   * Records a request without a good response. That includes a request that its client has left, since the
   * address may hang.
   */
  onUnserved({ memory }: TargetAddress, startedAt: number | undefined): void {
    memory.raiseDoubt()
    if (startedAt === undefined) return
    const now = this.#options.clock.monotonic()
    memory.times.onFailure(now - startedAt, now)
  }

  /**
   * Returns true if the passive checks have counted a failure.
   * @param isBlamed  true if they have already counted a failure of the same request at this address
   */
  report(address: TargetAddress, outcome: Outcome, isBlamed = false): boolean {
    const { report } = outcome
    const limit = isBlamed && report !== 'success' ? 0 : this.#state.settings.passive.limits[report]
    const isNewVerdict = address.memory.report(report, limit)
    if (isNewVerdict) Atomics.add(this.#epoch, 0, 1)
    if (isNewVerdict || report !== 'success') this.#tell(address, { outcome, isNewVerdict })
    return limit > 0 && report !== 'success'
  }

  #tell(address: TargetAddress, news: RequestNews): void {
    const now = this.#options.clock.monotonic()
    if (!news.isNewVerdict && now - address.toldAt < newsIntervalMs) return
    address.toldAt = now
    this.#options.onNews(address, news)
  }

  #catchUp(): void {
    const epoch = Atomics.load(this.#epoch, 0)
    if (epoch !== this.#epochSeen) this.#findAvailable(epoch)
  }

  #findAvailable(epoch: number): void {
    // Primaries that await their first addresses have not failed, so requests wait for them.
    const groups = this.#state.standbys?.awaitsPrimaries ? [] : [...this.#groups.values()]
    for (const group of groups) group.findAvailable()
    this.#serving = groups.filter(({ isServing }) => isServing)
    // A trial is a client's request, so a standby gets no trial while a lower tier serves.
    const [serving] = this.#serving
    const needed = serving ? groups.slice(0, groups.indexOf(serving) + 1) : groups
    this.#onTrial = needed.flatMap(({ onTrial }) => onTrial)
    this.#epochSeen = epoch
    this.#availableNear = this.#addresses.filter(
      ({ zone, memory }) => zone === this.preferredZone && memory.isAvailable,
    ).length
  }
}

function withOwnMemory(address: AddressState): AddressState {
  const memory = new AddressMemory(AddressMemory.bufferFor(1))
  memory.setVerdict(!new AddressMemory(address.memory).isDown)
  return { ...address, memory: memory.buffer }
}
