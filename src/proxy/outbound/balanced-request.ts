// A request to an upstream with several targets: chooses the target of each attempt, and reports the outcome
// to the health checks. A "trial" is an attempt on an unhealthy target that tests whether it has recovered. A
// "tier" is a priority level of targets, and a "standby" is a backup target.

import { isIP } from 'node:net'
import { type Clock, type Timer, waitAtMost } from '../../base/clock.ts'
import { describeError } from '../../base/errors.ts'
import type { Random } from '../../base/random.ts'
import { clientClosedRequest } from '../../reports/request-record.ts'
import type { Balancer } from '../balancing/balancer.ts'
import { hashValue } from '../balancing/hash-value.ts'
import type { Failure } from '../balancing/health.ts'
import type { TargetAddress } from '../balancing/target-address.ts'
import type { ComparedAttempt, ZoneComparison } from '../balancing/zone-comparison.ts'
import { CallReset, statusOf, type UpstreamFailed, type UpstreamFailureReason } from '../http/errors.ts'
import type { Upstream } from '../http/upstream.ts'
import type { OutboundRequest } from './outbound.ts'
import type { TargetUpstreams } from './target-upstreams.ts'
import { isIdempotent } from './upstream-attempt.ts'

/** Shared by all requests of an `Outbound`. */
export interface BalancingContext {
  /** Returns undefined for a service whose host is an ordinary host name or address, without targets. */
  readonly find: (service: Upstream) => Balancer | undefined
  /** Like `find`, but ignores the SRV records of services. */
  readonly findUpstream: (name: string) => Balancer | undefined
  /** See `SrvHosts.lookUp`. */
  readonly lookUpRecords: (service: Upstream, hasAddress: boolean) => Promise<void> | undefined
  readonly upstreams: TargetUpstreams
  readonly clock: Clock
  readonly random: Random
}

/**
 * How each failure reason is reported to passive health checks. The other reasons are caused by this node,
 * not by the target.
 */
const passiveCheckReports: Partial<Record<UpstreamFailureReason, Failure['report']>> = {
  refused: 'tcp',
  tls: 'tcp',
  broken: 'tcp',
  protocol: 'tcp',
  'connect-timeout': 'timeout',
  'send-timeout': 'timeout',
  'read-timeout': 'timeout',
}

/** A standby can take a request after these failures, as nginx's `backup` does. */
const failoverReasons: ReadonlySet<UpstreamFailureReason> = new Set([
  'refused',
  'tls',
  'connect-timeout',
  'status',
])

/**
 * Time that the main thread gets to look up the name of a target again, once it has been notified of a
 * failure.
 */
const lookupMs = 250

/** A stream may never end, so a trial also passes if its response has not failed this long after its head. */
const trialStreamMs = 2000

/**
 * Targets with this many failed responses in a row count as equally broken. A healthy target has shorter
 * streaks, from requests that would fail anywhere.
 */
const failureStreakMax = 8

const noTargets: readonly TargetAddress[] = []

export class BalancedRequest {
  /** `Set-Cookie` for a client without the cookie that its target depends on. */
  readonly cookie: string | undefined
  readonly #context: BalancingContext
  /**
   * The balancer that the last target was chosen from. A configuration change can reassign the name to
   * another upstream.
   */
  #balancer: Balancer
  readonly #request: OutboundRequest
  /** Its host is the name of the balanced upstream. */
  readonly #service: Upstream
  /** The key for consistent hashing. */
  readonly #hashKey: string | undefined
  /**
   * True if the `Host` header follows the chosen target. False if it was preserved from the client or set by
   * a plugin.
   */
  readonly #rewritesHost: boolean
  /** The targets that were tried before the current one. */
  #tried: readonly TargetAddress[] = noTargets
  /** The targets whose last attempt failed only after they had accepted the connection. */
  #failedAfterConnect: readonly TargetAddress[] = noTargets
  /** The targets whose passive checks have counted a failure of this request. Each counts at most one. */
  #blamed: readonly TargetAddress[] = noTargets
  #target: TargetAddress | undefined
  #isOpen = false
  #expectsTargets = false
  #isTrial = false
  #status: number | undefined
  /** Runs from a trial's successful response headers until its outcome. */
  #trialTimer: Timer | undefined
  #startedAt: number | undefined
  /** The value of `Balancer.served` when the request began. */
  readonly #servedBefore: number
  readonly #zones: ZoneComparison | undefined
  /** Undefined if `#zones` does not get the outcome of the attempt. */
  #compared: ComparedAttempt | undefined

  constructor(context: BalancingContext, balancer: Balancer, request: OutboundRequest) {
    this.#context = context
    this.#balancer = balancer
    this.#servedBefore = balancer.served
    this.#request = request
    this.#service = request.upstream
    const { headers, preservesHost, upstream, origin } = request
    this.#rewritesHost = !preservesHost && headers.get('Host') === upstream.authority
    this.#zones = balancer.comparisonFor(origin?.route?.id ?? upstream.service?.key)
    const { algorithm, hashOn, hashFallback, cookiePath } = balancer.settings
    if (algorithm !== 'consistent-hashing' || !origin) return
    this.#hashKey = hashValue(origin, balancer.settings)
    const cookie = [hashOn, hashFallback].find(({ kind }) => kind === 'cookie')
    if (this.#hashKey !== undefined || !cookie) return
    this.#hashKey = context.random.uuid()
    this.cookie = `${cookie.name}=${this.#hashKey}; Path=${cookiePath}; SameSite=Lax; HttpOnly`
  }

  /** The host of the service. */
  get name(): string {
    return this.#service.host
  }

  /** True if the target was removed, or found unhealthy, since it was chosen. */
  get isTargetUnavailable(): boolean {
    const memory = this.#target?.state
    return memory !== undefined && !memory.isAvailable && !(this.#isTrial && memory.isOnTrial)
  }

  /** True if the target is unhealthy, and this attempt tests whether it has recovered. */
  get isTrial(): boolean {
    return this.#isTrial
  }

  /** True if a retry would go to a healthy target that this request has not tried. */
  get hasOtherTarget(): boolean {
    const tried = this.#target ? [...this.#tried, this.#target] : this.#tried
    return this.#balancer.hasUntried(tried, this.#pinnedTier)
  }

  /**
   * The tier that retries must stay in. A slow or broken response can be caused by the request, so it causes
   * no failover to another tier until health checks mark the target unhealthy.
   */
  get #pinnedTier(): number | undefined {
    return this.#failedAfterConnect.findLast(({ state }) => state.isAvailable)?.tier
  }

  /**
   * True if the target has served nothing since the request began, while other targets have. Targets in
   * remote zones get no requests that could show this, so they are assumed healthy until they fail too.
   */
  get isTargetUnresponsiveOutlier(): boolean {
    const [target, before] = [this.#target, this.#servedBefore]
    if (!target || target.servedAt > before) return false
    return (
      this.#balancer.served > before ||
      (this.#tried.length === 0 && this.#balancer.hasRemoteFallbackFor(target))
    )
  }

  /** Records whether `proxy.retry_on` lists the status of the target's response. */
  updateFailureStreak(isRetryStatus: boolean): void {
    const target = this.#attributedTarget
    if (!target) return
    // A target that has never succeeded must not look healthier than its peers.
    const streak = (target.failureStreak ?? failureStreakMax) + 1
    target.failureStreak = isRetryStatus ? Math.min(streak, failureStreakMax) : 0
  }

  /**
   * True if three quarters of the other targets that have responded have a shorter failure streak. Standbys
   * count only for a target that has no peer.
   */
  get isTargetFailureOutlier(): boolean {
    const target = this.#attributedTarget
    const targetStreak = target?.failureStreak ?? 0
    // A request that has failed before may be at fault itself, so it takes a full streak to blame the target.
    if (!target || (this.#tried.length > 0 && targetStreak < failureStreakMax)) return false
    const available = this.#balancer.addresses.filter((other) => other !== target && other.state.isAvailable)
    const peers = available.filter(({ tier }) => tier === target.tier)
    const streaks = (peers.length > 0 ? peers : available).flatMap(({ failureStreak }) => failureStreak ?? [])
    return (
      streaks.length > 0 && 4 * streaks.filter((streak) => streak >= targetStreak).length <= streaks.length
    )
  }

  /** True if a retry finds a target, even a target that has already failed this request. */
  get hasAnyTarget(): boolean {
    return this.#balancer.hasUntried(noTargets)
  }

  /** The number of available targets that this request has not tried, or 0 if a retry would reach none. */
  get untriedTargets(): number {
    if (!this.hasOtherTarget) return 0
    const isUntried = (target: TargetAddress) => target !== this.#target && !this.#tried.includes(target)
    return this.#balancer.addresses.filter((target) => target.state.isAvailable && isUntried(target)).length
  }

  failsTrial(status: number): boolean {
    return this.#isTrial && !this.#balancer.isGood(status)
  }

  /**
   * Chooses a target for the request. Returns false if too few are available.
   * @param prefersSameTarget  true to try the same target again
   * @param needsUntried  true to fail rather than return to an earlier target
   */
  chooseTarget(prefersSameTarget: boolean, needsUntried = false): boolean {
    const { upstreams } = this.#context
    const before = this.#target
    const stays = prefersSameTarget && before !== undefined && !this.isTargetUnavailable
    if (before && !stays) this.#tried = [...this.#tried, before]
    const leavesZone = !before && this.#zones?.sendsFar(this.#context.clock.monotonic())
    const target = stays ? before : this.#chooseFromLatest(leavesZone)
    if (!target || (needsUntried && this.#tried.includes(target))) return false
    this.#target = target
    // The request is counted before the final check of the target's health. So a write that removes the
    // target either sees the count, or the request is never sent to that target.
    this.#startedAt = this.#balancer.begin(target)
    this.#isOpen = true
    this.#status = undefined
    if (this.#zones) this.#beginComparison(this.#zones)
    const { settings } = this.#balancer
    const { upstream, hostField } = upstreams.find(target, this.#service, settings)
    this.#request.upstream = upstream
    if (this.#rewritesHost) this.#request.headers.replace(hostField)
    return true
  }

  /**
   * The address list can be replaced during a choice, which then finds no target or only a standby. In that
   * case the choice is repeated with the new list.
   */
  #chooseFromLatest(leavesZone?: boolean): TargetAddress | undefined {
    let searched: readonly TargetAddress[] | undefined
    let target: TargetAddress | undefined
    for (;;) {
      const balancer = this.#context.find(this.#service)
      this.#expectsTargets = balancer?.isResolving === true
      if (!balancer) return undefined
      if (balancer.addresses === searched) return target
      this.#balancer = balancer
      searched = balancer.addresses
      const trial =
        this.#service.targetPort === undefined
          ? balancer.takeTrial(this.#tried, this.#isRepeatable, this.#hashKey)
          : undefined
      this.#isTrial = trial !== undefined
      target = trial ?? balancer.choose(this.#tried, this.#hashKey, this.#pinnedTier, leavesZone)
      if (trial || target?.isStandby === false) return target
    }
  }

  /**
   * Trials and standbys are excluded from the zone comparison: they are not representative of the servers
   * that a request would get in the local or a remote zone.
   */
  #beginComparison(zones: ZoneComparison): void {
    const isCompared = !this.#isTrial && this.#attributedTarget?.isStandby === false
    const isLocal = this.#target?.zone === this.#balancer.preferredZone
    this.#compared = isCompared ? zones.begin(isLocal, this.#context.clock.monotonic()) : undefined
  }

  /** @param status  undefined if the attempt has ended without a response */
  #compare(status: number | undefined): void {
    if (this.#compared) this.#zones?.end(this.#compared, status, this.#context.clock.monotonic())
  }

  get #isRepeatable(): boolean {
    const { body, method } = this.#request
    return !body && isIdempotent(method) && this.#service.service?.retries !== 0
  }

  /** True from a successful choice until `release`. */
  get hasTarget(): boolean {
    return this.#isOpen
  }

  /** True if a choice that has failed may succeed once names are resolved. */
  get expectsTargets(): boolean {
    return this.#expectsTargets
  }

  /**
   * Chooses a target as soon as one has an address. Returns false if no target has an address within
   * `limitMs`.
   */
  async waitForTarget(limitMs: number): Promise<boolean> {
    const { clock } = this.#context
    const until = clock.monotonic() + limitMs
    while (this.#expectsTargets && clock.monotonic() < until) {
      await waitAtMost(clock, until - clock.monotonic(), this.#balancer.nextChange())
      if (this.chooseTarget(false)) return true
    }
    return false
  }

  /**
   * Resolves when the main thread has new addresses for the failed target's name, or had the time to find
   * them. Undefined if another target can take the request, or no lookup is under way.
   */
  waitForAddresses(): Promise<void> | undefined {
    const { clock } = this.#context
    const target = this.#target
    // The main thread does not track the servers from a service's SRV records, whose ids are negative.
    if (!target || target.id < 0 || isIP(target.host) !== 0 || this.hasOtherTarget) return undefined
    const leftMs = target.notifiedAt + lookupMs - clock.monotonic()
    return leftMs > 0 ? waitAtMost(clock, leftMs, this.#balancer.nextChange()) : undefined
  }

  /**
   * The target to which the outcome is attributed. Undefined if the request goes to another port, since that
   * is a different server.
   */
  get #attributedTarget(): TargetAddress | undefined {
    return this.#service.targetPort === undefined ? this.#target : undefined
  }

  /** Passive checks only evaluate the response status, as in Kong (kong/runloop/handler.lua). */
  onStatus(status: number): void {
    const target = this.#attributedTarget
    if (!target) return
    this.#status = status
    this.#compare(status)
    if (!this.#isTrial || !this.#balancer.isGood(status)) {
      if (this.#balancer.onStatus(target, status, this.#startedAt, this.#blamed.includes(target)))
        this.#blamed = [...this.#blamed, target]
      return
    }
    this.#balancer.onServed(target, this.#startedAt)
    const pass = () => this.#balancer.onTrialPassed(target)
    if (this.#service.isStream) pass()
    else this.#trialTimer = this.#context.clock.after(trialStreamMs, pass)
  }

  onOutcome(outcome: number, error: UpstreamFailed | undefined): void {
    const target = this.#attributedTarget
    if (!target) return
    this.#trialTimer?.cancel()
    // Only the outcome shows whether the service had a reason to cancel.
    if (outcome >= 500 && error instanceof CallReset && error.isCancellation) this.onFailure(error)
    // `release` and `onStatus` have counted a missing or bad head.
    if (this.#status === undefined) return
    if (outcome !== this.#status && outcome >= clientClosedRequest) {
      target.state.raiseFailureScore()
      if (outcome >= 500) this.#compare(outcome)
    } else if (this.#trialTimer) this.#balancer.onTrialPassed(target)
  }

  onFailure(error: UpstreamFailed): void {
    const target = this.#target
    const others = this.#failedAfterConnect.filter((reached) => reached !== target)
    this.#failedAfterConnect = target && !failoverReasons.has(error.reason) ? [...others, target] : others
    const failure = targetFailure(error)
    if (!failure || !target || !this.#attributedTarget) return
    if (this.#balancer.report(target, failure, this.#blamed.includes(target)))
      this.#blamed = [...this.#blamed, target]
    if (this.#status === undefined) this.#compare(statusOf(error))
  }

  release(): void {
    if (!this.#isOpen || !this.#target) return
    this.#isOpen = false
    this.#balancer.end(this.#target)
    if (this.#status !== undefined || !this.#attributedTarget) return
    this.#balancer.onUnserved(this.#target, this.#startedAt)
    this.#compare(undefined)
  }
}

/** Returns undefined if the target is not at fault. */
function targetFailure({ reason, cause, message }: UpstreamFailed): Failure | undefined {
  const report = passiveCheckReports[reason]
  // Without a cause, the client's body did not fit its length, or the target was out before it got anything.
  if (!report || (!cause && (reason === 'broken' || reason === 'refused'))) return undefined
  const description = cause ? describeError(cause) : message
  return { report, reason: reason === 'tls' ? `TLS failed: ${description}` : description }
}
