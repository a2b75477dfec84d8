// Chooses between the addresses of one upstream, in one worker. Standbys get a request only if too few
// primaries are available, or if the request could not connect to any of them.
//
// A trial is a client's request that is sent to an unhealthy address, to test whether it has recovered.
import QuickLRU from 'quick-lru'
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { AddressGroup } from './address-group.ts'
import { isServed, type Outcome, outcomeOf, statusFailure, success } from './health.ts'
import { SharedAddressState } from './shared-address-state.ts'
import { TargetAddress } from './target-address.ts'
import {
  type AddressState,
  type BalancerSettings,
  byTier,
  failoverTier,
  type HealthEvent,
  type UpstreamState,
} from './upstream-state.ts'
import { ZoneComparison } from './zone-comparison.ts'
import { routesMax } from './zone-memory.ts'
import { ZonedGroup } from './zoned-group.ts'

/**
 * Time between two messages about failures of one address. A message for each request would keep the main
 * thread busy.
 */
const failureMessageIntervalMs = 1000
/**
 * A trial that is due waits this long for a request that can be retried on another address if the trial
 * fails.
 */
const trialWaitMs = 2000

const noAddresses: readonly TargetAddress[] = []

export interface BalancerOptions {
  /** The number of this worker, counted from 1. */
  readonly worker: number
  readonly random: Pick<Random, 'fraction'>
  readonly clock: Pick<Clock, 'monotonic'>
  /** Called for each request that changes the health status of an address, and for some that fail. */
  readonly onHealthEvent: (address: TargetAddress, event: HealthEvent) => void
}

export class Balancer {
  readonly #options: BalancerOptions
  #state!: UpstreamState
  /** A counter in shared memory, which a thread increments when it changes the health of an address. */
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
  /**
   * The latency comparison between the local zone and other zones, by route. Set only if the upstream prefers
   * this node's zone.
   */
  #comparisons: QuickLRU<unknown, ZoneComparison> | undefined
  #availableLocal = 0
  /** The promise of `nextChange`. It exists only while a request waits for addresses. */
  #change: PromiseWithResolvers<void> | undefined
  #isRemoved = false
  /** The result of `withLastTargets` after the removal. */
  #detachedCopy: Balancer | undefined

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

  get previousName(): string | undefined {
    return this.#state.previousName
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
    comparison.setNearServers(this.#availableLocal)
    return comparison
  }

  /** Resolves after the next `update` or `wake`. */
  nextChange(): Promise<void> {
    this.#change ??= Promise.withResolvers()
    return this.#change.promise
  }

  /** Lets the requests that wait for addresses check again. */
  wake(): void {
    this.#change?.resolve()
    this.#change = undefined
  }

  markRemoved(): void {
    this.#isRemoved = true
  }

  /**
   * Returns this balancer or, once its upstream is removed, a copy with the last addresses and their health.
   * The copy has its own state, since these addresses are removed for all other requests.
   */
  withLastTargets(): Balancer {
    if (!this.#isRemoved) return this
    this.#detachedCopy ??= new Balancer(
      { ...this.#state, addresses: this.#state.addresses.map(withPrivateState), isResolving: false },
      { ...this.#options, worker: 1, onHealthEvent: () => undefined },
    )
    return this.#detachedCopy
  }

  update(state: UpstreamState): void {
    this.wake()
    const previous = new Map(this.#addresses.map((address) => [address.id, address]))
    this.#state = state
    if (!state.preference) this.#comparisons = undefined
    this.#epoch = new Int32Array(state.epoch)
    this.#epochSeen = undefined
    this.#addresses = state.addresses.map((next) => {
      const address = previous.get(next.id) ?? new TargetAddress(next)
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
   * @param heldTier  the highest tier that the request may use
   * @param leavesZone  true to prefer an address in another zone, if the upstream prefers the zone of this
   *   node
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
    return this.#serving[this.#servingIndexOf(heldTier) ?? 0]?.choose(noAddresses, value, leavesZone)
  }

  /** True if `choose` would return an address that was not tried. */
  hasUntried(tried: readonly TargetAddress[], heldTier?: number): boolean {
    this.#catchUp()
    return this.#findUntried(tried, heldTier) !== undefined
  }

  /**
   * True if this address is in the local zone, and a retry could go to an address in another zone that has
   * not failed often lately.
   */
  hasRemoteFallbackFor({ zone, tier }: TargetAddress): boolean {
    if (zone === undefined || zone !== this.preferredZone) return false
    const remote = this.#addresses.filter((address) => address.tier === tier && address.zone !== zone)
    return remote.some(({ state }) => state.isAvailable && !state.isFailingOften)
  }

  #findUntried(tried: readonly TargetAddress[], heldTier: number | undefined): AddressGroup | undefined {
    const last = this.#servingIndexOf(heldTier) ?? this.#serving.length
    return this.#serving.find((group, i) => i <= last && group.hasUntried(tried))
  }

  /** Returns the tier's index in `#serving`, or 0 if the tier does not serve. */
  #servingIndexOf(tier: number | undefined): number | undefined {
    return tier && Math.max(0, this.#serving.indexOf(this.#groups.get(tier) as AddressGroup))
  }

  /**
   * Returns an unhealthy address whose trial is due, if the request is suitable. The caller then holds this
   * node's only trial of that address. While no address is available, every request is suitable, since it
   * would fail anyway.
   * @param isRepeatable  true if the request can be retried on another address after any failure
   */
  takeTrial(tried: readonly TargetAddress[], isRepeatable: boolean, value = ''): TargetAddress | undefined {
    this.#catchUp()
    if (this.#onTrial.length === 0) return undefined
    const isServing = this.#serving.length > 0
    if (isServing && tried.length > 0) return undefined
    const now = this.#options.clock.monotonic()
    const dueBy = isServing && !isRepeatable ? now - trialWaitMs : now
    for (const address of this.#onTrial) {
      const { state } = address
      if (!state.trials.isDue(dueBy) || !state.isOnTrial || tried.includes(address)) continue
      const group = this.#groups.get(address.tier)
      if ((!isServing || group?.mayOwn(address, value)) && state.trials.take(now)) return address
    }
    return undefined
  }

  /**
   * Counts a request as open until `end`, and returns its `startedAt` for the calls below. The address may
   * have been removed already.
   */
  begin({ state, zone }: TargetAddress): number | undefined {
    const { preference, settings } = this.#state
    state.addOpen(this.#options.worker, 1)
    if (preference && zone !== preference.zone) Atomics.add(preference.crossings, 0, 1n)
    if (settings.algorithm !== 'latency') return undefined
    const now = this.#options.clock.monotonic()
    state.times.onRequest(now)
    return now
  }

  end({ state }: TargetAddress): void {
    state.addOpen(this.#options.worker, -1)
  }

  /** Returns true if the passive health checks count the HTTP status as a failure; see `report`. */
  onStatus(address: TargetAddress, status: number, startedAt?: number, isAlreadyCounted = false): boolean {
    const outcome = outcomeOf(status, this.#state.settings.passive)
    if (isServed(status, outcome)) this.onServed(address, startedAt)
    else this.onUnserved(address, startedAt)
    if (outcome) return this.report(address, outcome, isAlreadyCounted)
    // An unlisted good status, such as 101, ends a run of failures, but cannot make an address healthy.
    if (status < 500) address.state.report('success', 0)
    else this.#notifyMainThread(address, { outcome: statusFailure(status), hasHealthChanged: false })
    return false
  }

  isGood(status: number): boolean {
    return isServed(status, outcomeOf(status, this.#state.settings.passive))
  }

  /**
   * Records a good response to a trial. It bypasses `report`, which could override a health status that was
   * set during the trial.
   */
  onTrialPassed(address: TargetAddress): void {
    if (!address.state.passTrial()) return
    Atomics.add(this.#epoch, 0, 1)
    this.#notifyMainThread(address, { outcome: success, hasHealthChanged: true })
  }

  /** Records that the address has begun a good response. */
  onServed(address: TargetAddress, startedAt: number | undefined): void {
    address.servedAt = ++this.#served
    address.state.lowerFailureScore()
    if (startedAt === undefined) return
    const now = this.#options.clock.monotonic()
    address.state.times.onResponse(now - startedAt, now)
  }

  /**
   * Records a request without a good response. That includes a request whose client has disconnected, since
   * the address may hang.
   */
  onUnserved({ state }: TargetAddress, startedAt: number | undefined): void {
    state.raiseFailureScore()
    if (startedAt === undefined) return
    const now = this.#options.clock.monotonic()
    state.times.onFailure(now - startedAt, now)
  }

  /**
   * Returns true if the passive checks have counted a failure.
   * @param isAlreadyCounted  true if the checks have already counted a failure of the same request at this
   *   address
   */
  report(address: TargetAddress, outcome: Outcome, isAlreadyCounted = false): boolean {
    const { report } = outcome
    const limit = isAlreadyCounted && report !== 'success' ? 0 : this.#state.settings.passive.limits[report]
    const hasHealthChanged = address.state.report(report, limit)
    if (hasHealthChanged) Atomics.add(this.#epoch, 0, 1)
    if (hasHealthChanged || report !== 'success')
      this.#notifyMainThread(address, { outcome, hasHealthChanged })
    return limit > 0 && report !== 'success'
  }

  #notifyMainThread(address: TargetAddress, event: HealthEvent): void {
    const now = this.#options.clock.monotonic()
    if (!event.hasHealthChanged && now - address.notifiedAt < failureMessageIntervalMs) return
    address.notifiedAt = now
    this.#options.onHealthEvent(address, event)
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
    this.#availableLocal = this.#addresses.filter(
      ({ zone, state }) => zone === this.preferredZone && state.isAvailable,
    ).length
  }
}

function withPrivateState(address: AddressState): AddressState {
  const memory = new SharedAddressState(SharedAddressState.bufferFor(1))
  memory.setHealthy(!new SharedAddressState(address.memory).isDown)
  return { ...address, memory: memory.buffer }
}
