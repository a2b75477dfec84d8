// Compares the servers in this node's zone (near) with those in other zones (far), for one route. It moves
// requests out of a zone that fails, hangs or is slow, even if no health check detects that. A request is bad
// if it fails or is slow.
//
// Invariants: no request leaves the zone while near requests succeed in their normal time. After that, four
// requests and 3% of the further requests leave it, until the far side has done clearly better. Some requests
// always stay.
import { xxHash } from '../../base/xx-hash.ts'
import { field, findRouteNumbers, type RouteNumbers } from './zone-memory.ts'

/**
 * A bad near request adds this to the failure score, and a good request subtracts 1. So the score grows while
 * more than a fifth of the near requests are bad.
 */
const scorePerBadRequest = 4
const toleratedScore = 2 * scorePerBadRequest
const scoreMax = toleratedScore + 10
/** A pause of a worker makes all open requests slow at once, so a problem has to last this long. */
const degradedAfterMs = 1000
/**
 * This long after the last bad request, one timely response resets the score. Otherwise a quiet route would
 * need minutes.
 */
const scoreResetMs = 30_000

/** A response is slow if it takes twice the normal time, and at least this much longer. */
const slowMarginMs = 200
/**
 * The margin for a request whose client has disconnected, since clients may never wait as long as
 * `slowMarginMs`.
 */
const abandonedMarginMs = 50
/** Requests that begin before this many responses are warmup samples: they only establish the normal time. */
const warmupResponses = 30
const peakGrowth = 1.5
const peakDecay = 0.995
/** The normal time follows a rising peak with this lag, or a growing queue would never count as slow. */
const normalLagMs = 60_000

/**
 * While the sides are compared, each request earns this fraction of a far request. Up to `farBurstMax` far
 * requests are allowed in advance, so that a comparison is quick.
 */
const comparedShare = 0.03
const farBurstMax = 4

/** The minimum weight of the newest near request in the moving share of bad requests. */
const newestWeightMin = 0.05
/** The log of a likelihood ratio. Three good far responses reach it if all near requests fail. */
const evidenceNeeded = 6
const evidenceMax = 9

/**
 * After traffic has left the zone, one request in this many stays. Unless it gets a timely response, no other
 * request stays for `stayPauseMs`.
 */
const stayEvery = 20
const stayPauseMs = 5000

/** The cost of a failed request. The cost of any other request is its response time. */
const failureCost = Number.POSITIVE_INFINITY

export interface ComparedAttempt {
  readonly isNear: boolean
  readonly startedAt: number
  readonly isWarmupSample: boolean
  /**
   * An attempt counts as bad only once, so its late timeout is not held against a zone that has recovered.
   */
  isBad: boolean
}

export class ZoneComparison {
  readonly #key: number
  readonly #shared: RouteNumbers
  /** The attempts of this worker that await a response and are not overdue, oldest first. */
  readonly #open = { near: new Set<ComparedAttempt>(), far: new Set<ComparedAttempt>() }

  constructor(memory: Float64Array, route: string) {
    this.#key = xxHash(route) >>> 0
    this.#shared = findRouteNumbers(memory, this.#key)
  }

  /** True if another route has taken the shared numbers. */
  get isDisplaced(): boolean {
    return this.#shared[field.key] !== this.#key
  }

  /**
   * Resets the failure score if the zone has gained or lost an available server, since the history no longer
   * applies.
   */
  setNearServers(count: number): void {
    if (count !== this.#shared[field.nearServers]) this.#shared[field.failureScore] = 0
    this.#shared[field.nearServers] = count
  }

  /** True if the first attempt of a request should go to another zone. */
  sendsFar(now: number): boolean {
    const shared = this.#shared
    shared[field.usedAt] = now
    shared[field.advancedFar] = Math.max(0, shared[field.advancedFar] - comparedShare)
    this.#countOverdue(this.#open.near, slowMarginMs, now)
    this.#countOverdue(this.#open.far, degradedAfterMs, now)
    if (!this.#isDegraded) return false
    if (shared[field.evidence] >= evidenceNeeded) return !this.#keepsInZone(now)
    if (shared[field.advancedFar] + 1 > farBurstMax) return false
    shared[field.advancedFar]++
    return true
  }

  /** A server that hangs produces no outcomes, so an attempt counts as soon as it is late. */
  #countOverdue(open: Set<ComparedAttempt>, marginMs: number, now: number): void {
    if (this.#shared[field.responses] < warmupResponses) return
    for (const attempt of open) {
      const ms = now - attempt.startedAt
      // The fast responses of a route arrive first, so warmup samples that are still open also raise the
      // normal time.
      if (attempt.isWarmupSample) this.#raiseNormalTime(ms)
      if (!this.#isLate(ms, marginMs)) return
      open.delete(attempt)
      this.#onBad(attempt, now)
    }
  }

  #keepsInZone(now: number): boolean {
    const shared = this.#shared
    if (++shared[field.sentFar] < stayEvery || now < shared[field.pausedUntil]) return false
    shared[field.sentFar] = 0
    shared[field.pausedUntil] = now + stayPauseMs
    return true
  }

  begin(isNear: boolean, now: number): ComparedAttempt {
    const isWarmupSample = isNear && this.#shared[field.responses] < warmupResponses
    const attempt = { isNear, startedAt: now, isWarmupSample, isBad: false }
    this.#open[isNear ? 'near' : 'far'].add(attempt)
    return attempt
  }

  /**
   * A second call can report a failure that appeared later.
   * @param status  undefined without a response, which may be only because the client has disconnected
   */
  end(attempt: ComparedAttempt, status: number | undefined, now: number): void {
    this.#open[attempt.isNear ? 'near' : 'far'].delete(attempt)
    const ms = now - attempt.startedAt
    if (status === undefined) {
      if (this.#isLate(ms, abandonedMarginMs)) this.#onBad(attempt, now, failureCost)
    } else if (status >= 500) this.#onBad(attempt, now, failureCost)
    else if (attempt.isNear) this.#onNearResponse(attempt, status < 400, now)
    else if (this.#isDegraded) this.#onFarResponse(attempt, status < 400, now)
  }

  #onNearResponse(attempt: ComparedAttempt, isSuccess: boolean, now: number): void {
    const shared = this.#shared
    const ms = now - attempt.startedAt
    if (attempt.isWarmupSample) this.#raiseNormalTime(ms)
    const isSlow = attempt.isBad || this.#isLate(ms, slowMarginMs)
    if ((isSuccess || isSlow) && shared[field.failureScore] <= toleratedScore) this.#updateNormalTime(ms, now)
    if (isSuccess && isSlow) this.#onBad(attempt, now, ms)
    if (isSlow) return
    shared[field.pausedUntil] = 0
    if (now - shared[field.badAt] > scoreResetMs) shared[field.failureScore] = 0
    if (isSuccess) this.#countNear(false)
  }

  /**
   * A 4xx is never evidence in favour of the far side. A slow 4xx shows that such requests take long there
   * too.
   */
  #onFarResponse(attempt: ComparedAttempt, isSuccess: boolean, now: number): void {
    const shared = this.#shared
    const ms = now - attempt.startedAt
    const share = Math.min(shared[field.badShare], 0.9)
    if (isSuccess && 2 * ms < shared[field.badCost]) this.#addEvidence((1 - share / 4) / (1 - share))
    else if (isSuccess || this.#isLate(ms, slowMarginMs)) {
      this.#onBad(attempt, now)
      // If the far side is as slow, this becomes the route's normal time.
      if (shared[field.evidence] === 0)
        this.#raiseNormalTime(Math.min(ms, peakGrowth * (shared[field.normalMs] + 1)))
    }
  }

  /** @param cost  undefined while the attempt is open */
  #onBad(attempt: ComparedAttempt, now: number, cost?: number): void {
    const shared = this.#shared
    if (attempt.isNear && (cost || shared[field.failureScore] === 0))
      shared[field.badCost] = cost ?? failureCost
    if (attempt.isBad) return
    attempt.isBad = true
    if (!attempt.isNear) {
      this.#addEvidence(1 / 4)
      return
    }
    if (shared[field.failureScore] <= toleratedScore) {
      shared[field.failingSince] = now
      shared[field.evidence] = 0
    }
    shared[field.badAt] = now
    shared[field.pausedUntil] = now + stayPauseMs
    this.#countNear(true)
  }

  #countNear(isBad: boolean): void {
    const shared = this.#shared
    if (shared[field.failureScore] === 0) shared[field.outcomes] = shared[field.badShare] = 0
    const weight = Math.max(newestWeightMin, 1 / (++shared[field.outcomes] + 1))
    shared[field.badShare] += weight * (Number(isBad) - shared[field.badShare])
    shared[field.failureScore] = Math.max(
      0,
      Math.min(scoreMax, shared[field.failureScore] + (isBad ? scorePerBadRequest : -1)),
    )
  }

  #addEvidence(ratio: number): void {
    const evidence = this.#shared[field.evidence] + Math.log(ratio)
    this.#shared[field.evidence] = Math.max(0, Math.min(evidenceMax, evidence))
  }

  get #isDegraded(): boolean {
    const shared = this.#shared
    return (
      shared[field.failureScore] > toleratedScore &&
      shared[field.badAt] - shared[field.failingSince] >= degradedAfterMs
    )
  }

  #isLate(ms: number, marginMs: number): boolean {
    const normalMs = this.#shared[field.normalMs]
    return ms > normalMs + Math.max(normalMs, marginMs)
  }

  #updateNormalTime(ms: number, now: number): void {
    const shared = this.#shared
    const peakMs = Math.max(
      peakDecay * shared[field.peakMs],
      Math.min(ms, peakGrowth * (shared[field.peakMs] + 1)),
    )
    const riseMs = (peakMs * (now - shared[field.normalUpdatedAt])) / normalLagMs
    shared[field.normalMs] = Math.min(peakMs, shared[field.normalMs] + riseMs)
    shared[field.peakMs] = peakMs
    shared[field.normalUpdatedAt] = now
    shared[field.responses]++
  }

  /** Immediately raises the normal time to at least `ms`. */
  #raiseNormalTime(ms: number): void {
    for (const index of [field.peakMs, field.normalMs])
      this.#shared[index] = Math.max(this.#shared[index], ms)
  }
}
