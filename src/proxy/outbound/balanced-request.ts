// A request to an upstream with several targets: chooses the target of each attempt, and reports the outcome
// to its health.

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

/** Shared by all requests of an outbound. */
export interface BalancingContext {
  /** Returns undefined for a service whose host is a plain one. */
  readonly find: (service: Upstream) => Balancer | undefined
  /** As `find`, but ignores the SRV records of services. */
  readonly findUpstream: (name: string) => Balancer | undefined
  /** See `SrvHosts.lookUp`. */
  readonly lookUpRecords: (service: Upstream, hasAddress: boolean) => Promise<void> | undefined
  readonly upstreams: TargetUpstreams
  readonly clock: Clock
  readonly random: Random
}

/** Others are no fault of the target, but of this node. */
const reports: Partial<Record<UpstreamFailureReason, Failure['report']>> = {
  refused: 'tcp',
  tls: 'tcp',
  broken: 'tcp',
  protocol: 'tcp',
  'connect-timeout': 'timeout',
  'send-timeout': 'timeout',
  'read-timeout': 'timeout',
}

/** A standby can take a request after these failures, as nginx's `backup` does. */
const beforeStandby: ReadonlySet<UpstreamFailureReason> = new Set([
  'refused',
  'tls',
  'connect-timeout',
  'status',
])

/** Time that the main thread gets to look up the name of a target again, once it has heard of a failure. */
const lookupMs = 250

/** A stream may never end, so a trial also passes if its response has not failed this long after its head. */
const trialStreamMs = 2000

/**
 * Targets with this many failed responses in a row count as equally broken. A healthy target has shorter
 * streaks, from requests that would fail anywhere.
 */
const failureStreakMax = 8

const none: readonly TargetAddress[] = []

export class BalancedRequest {
  /** `Set-Cookie` for a client without the cookie that its target depends on. */
  readonly cookie: string | undefined
  readonly #context: BalancingContext
  /** That of the last choice. A transaction can give the name to another upstream. */
  #balancer: Balancer
  readonly #request: OutboundRequest
  /** Its host is the name of the balanced upstream. */
  readonly #service: Upstream
  /** Decides about the target in consistent hashing. */
  readonly #value: string | undefined
  /** True unless the client or a plugin has named the host. */
  readonly #ownsHost: boolean
  /** Targets before the current one. */
  #tried: readonly TargetAddress[] = none
  /** The targets whose last attempt failed only after they had accepted the connection. */
  #reached: readonly TargetAddress[] = none
  /** The targets whose passive checks have counted a failure of this request. Each counts at most one. */
  #blamed: readonly TargetAddress[] = none
  #target: TargetAddress | undefined
  #isOpen = false
  #expectsTargets = false
  #isTrial = false
  #status: number | undefined
  /** Runs from the good head of a trial until its outcome. */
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
    this.#ownsHost = !preservesHost && headers.get('Host') === upstream.authority
    this.#zones = balancer.comparisonFor(origin?.route?.id ?? upstream.service?.key)
    const { algorithm, hashOn, hashFallback, cookiePath } = balancer.settings
    if (algorithm !== 'consistent-hashing' || !origin) return
    this.#value = hashValue(origin, balancer.settings)
    const cookie = [hashOn, hashFallback].find(({ kind }) => kind === 'cookie')
    if (this.#value !== undefined || !cookie) return
    this.#value = context.random.uuid()
    this.cookie = `${cookie.name}=${this.#value}; Path=${cookiePath}; SameSite=Lax; HttpOnly`
  }

  /** The host of the service. */
  get name(): string {
    return this.#service.host
  }

  /** True if the target was removed, or found unhealthy, since it was chosen. */
  get isTargetOut(): boolean {
    const memory = this.#target?.memory
    return memory !== undefined && !memory.isAvailable && !(this.#isTrial && memory.isOnTrial)
  }

  /** True if the target is unhealthy, and this attempt tests whether it has recovered. */
  get isTrial(): boolean {
    return this.#isTrial
  }

  /** True if a retry would go to a healthy target that this request has not tried. */
  get hasOtherTarget(): boolean {
    const tried = this.#target ? [...this.#tried, this.#target] : this.#tried
    return this.#balancer.hasUntried(tried, this.#heldTier)
  }

  /** A slow or broken response can be the fault of the request, so only health checks judge it. */
  get #heldTier(): number | undefined {
    return this.#reached.findLast(({ memory }) => memory.isAvailable)?.tier
  }

  /**
   * True if the target has served nothing since the request began, while other targets have. Far targets get
   * no requests to show that, so they are trusted until they fail too.
   */
  get isTargetSilentAlone(): boolean {
    const [target, before] = [this.#target, this.#servedBefore]
    if (!target || target.servedAt > before) return false
    return (
      this.#balancer.served > before || (this.#tried.length === 0 && this.#balancer.hasRefugeFrom(target))
    )
  }

  /** Records whether `proxy.retry_on` lists the status of the target's response. */
  updateFailureStreak(isListed: boolean): void {
    const target = this.#judgedTarget
    if (!target) return
    // A target that has never succeeded must not look healthier than its peers.
    const streak = (target.failureStreak ?? failureStreakMax) + 1
    target.failureStreak = isListed ? Math.min(streak, failureStreakMax) : 0
  }

  /**
   * True if three quarters of the other targets that have responded have a shorter failure streak. Standbys
   * count only for a target that has no peer.
   */
  get isTargetFailingAlone(): boolean {
    const target = this.#judgedTarget
    const own = target?.failureStreak ?? 0
    // A request that has failed before may be at fault itself, so it takes a full streak to blame the target.
    if (!target || (this.#tried.length > 0 && own < failureStreakMax)) return false
    const available = this.#balancer.addresses.filter((other) => other !== target && other.memory.isAvailable)
    const peers = available.filter(({ tier }) => tier === target.tier)
    const streaks = (peers.length > 0 ? peers : available).flatMap(({ failureStreak }) => failureStreak ?? [])
    return streaks.length > 0 && 4 * streaks.filter((streak) => streak >= own).length <= streaks.length
  }

  /** True if a retry finds a target, even if that is one which has failed this request. */
  get hasAnyTarget(): boolean {
    return this.#balancer.hasUntried(none)
  }

  /** The number of available targets that this request has not tried, or 0 if a retry would reach none. */
  get untriedTargets(): number {
    if (!this.hasOtherTarget) return 0
    const isUntried = (target: TargetAddress) => target !== this.#target && !this.#tried.includes(target)
    return this.#balancer.addresses.filter((target) => target.memory.isAvailable && isUntried(target)).length
  }

  failsTrial(status: number): boolean {
    return this.#isTrial && !this.#balancer.isGood(status)
  }

  /**
   * Chooses a target for the request. Returns false if too few are available.
   * @param staysIfPossible  true to try the same one again
   * @param needsUntried  true to fail rather than return to an earlier target
   */
  chooseTarget(staysIfPossible: boolean, needsUntried = false): boolean {
    const { upstreams } = this.#context
    const before = this.#target
    const stays = staysIfPossible && before !== undefined && !this.isTargetOut
    if (before && !stays) this.#tried = [...this.#tried, before]
    const leavesZone = !before && this.#zones?.sendsFar(this.#context.clock.monotonic())
    const target = stays ? before : this.#chooseOfNewest(leavesZone)
    if (!target || (needsUntried && this.#tried.includes(target))) return false
    this.#target = target
    // Counted before the last look at its health: a write that removes the target sees either the count, or
    // no request.
    this.#startedAt = this.#balancer.begin(target)
    this.#isOpen = true
    this.#status = undefined
    if (this.#zones) this.#beginComparison(this.#zones)
    const { settings } = this.#balancer
    const { upstream, hostField } = upstreams.find(target, this.#service, settings)
    this.#request.upstream = upstream
    if (this.#ownsHost) this.#request.headers.replace(hostField)
    return true
  }

  /**
   * The addresses can be replaced during a choice, which then finds no target or only a standby. It is
   * repeated with their successors.
   */
  #chooseOfNewest(leavesZone?: boolean): TargetAddress | undefined {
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
          ? balancer.takeTrial(this.#tried, this.#isRepeatable, this.#value)
          : undefined
      this.#isTrial = trial !== undefined
      target = trial ?? balancer.choose(this.#tried, this.#value, this.#heldTier, leavesZone)
      if (trial || target?.isStandby === false) return target
    }
  }

  /** Trials and standbys say nothing about the servers that a request would get on either side. */
  #beginComparison(zones: ZoneComparison): void {
    const isCompared = !this.#isTrial && this.#judgedTarget?.isStandby === false
    const isNear = this.#target?.zone === this.#balancer.preferredZone
    this.#compared = isCompared ? zones.begin(isNear, this.#context.clock.monotonic()) : undefined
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

  /** Chooses a target as soon as one has an address. Returns false if none has within `limitMs`. */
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
    // The main thread does not follow the servers of a service's SRV records, whose ids are negative.
    if (!target || target.id < 0 || isIP(target.host) !== 0 || this.hasOtherTarget) return undefined
    const leftMs = target.toldAt + lookupMs - clock.monotonic()
    return leftMs > 0 ? waitAtMost(clock, leftMs, this.#balancer.nextChange()) : undefined
  }

  /** A request to another port reaches another server, so it says nothing about its target. */
  get #judgedTarget(): TargetAddress | undefined {
    return this.#service.targetPort === undefined ? this.#target : undefined
  }

  /** Passive checks read the head alone, as in Kong (kong/runloop/handler.lua). */
  onStatus(status: number): void {
    const target = this.#judgedTarget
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
    const target = this.#judgedTarget
    if (!target) return
    this.#trialTimer?.cancel()
    // Only the outcome tells whether the service had a reason to cancel.
    if (outcome >= 500 && error instanceof CallReset && error.isCancellation) this.onFailure(error)
    // `release` and `onStatus` have counted a missing or bad head.
    if (this.#status === undefined) return
    if (outcome !== this.#status && outcome >= clientClosedRequest) {
      target.memory.raiseDoubt()
      if (outcome >= 500) this.#compare(outcome)
    } else if (this.#trialTimer) this.#balancer.onTrialPassed(target)
  }

  onFailure(error: UpstreamFailed): void {
    const target = this.#target
    const others = this.#reached.filter((reached) => reached !== target)
    this.#reached = target && !beforeStandby.has(error.reason) ? [...others, target] : others
    const failure = targetFailure(error)
    if (!failure || !target || !this.#judgedTarget) return
    if (this.#balancer.report(target, failure, this.#blamed.includes(target)))
      this.#blamed = [...this.#blamed, target]
    if (this.#status === undefined) this.#compare(statusOf(error))
  }

  release(): void {
    if (!this.#isOpen || !this.#target) return
    this.#isOpen = false
    this.#balancer.end(this.#target)
    if (this.#status !== undefined || !this.#judgedTarget) return
    this.#balancer.onUnserved(this.#target, this.#startedAt)
    this.#compare(undefined)
  }
}

/** Returns undefined if the target is not at fault. */
function targetFailure({ reason, cause, message }: UpstreamFailed): Failure | undefined {
  const report = reports[reason]
  // Without a cause, the client's body did not fit its length, or the target was out before it got anything.
  if (!report || (!cause && (reason === 'broken' || reason === 'refused'))) return undefined
  const text = cause ? describeError(cause) : message
  return { report, reason: reason === 'tls' ? `TLS failed: ${text}` : text }
}
