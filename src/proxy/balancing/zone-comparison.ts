// Compares the servers of a node's zone with the far ones, for one route in one worker. It makes requests
// leave a zone that fails, hangs or is slow, where no health check notices that.
//
// Invariants: no request crosses while near requests succeed in their usual time. After that, at most 3 % of
// all requests cross until the far side has done clearly better. Some requests always stay.

/** The doubt grows while more than a fifth of the near requests are bad, and falls by 1 with a good one. */
const doubtOfBad = 4
const doubtTolerated = 2 * doubtOfBad
const doubtMax = doubtTolerated + 10
/** A pause of the worker makes all open requests slow at once, so the trouble has to last this long. */
const troubleMs = 1000

/** A response is slow if it takes twice the usual time, and at least this much longer. */
const slowMarginMs = 200
/** The first responses only teach the usual time. */
const learningResponses = 30
/** With these two factors, about one response in a hundred takes longer than the usual time. */
const usualGrowth = 1.5
const usualDecay = 0.995

/** Each request earns this part of a far request. A few are saved up, so that a comparison is quick. */
const comparedShare = 0.03
const savedMax = 4

/** The weight of the newest near request in `#badShare`. */
const newest = 0.05
/** The log of a likelihood ratio. Three good far responses reach it if all near requests fail. */
const evidenceNeeded = 6
const evidenceMax = 9

/** After requests have left, one in this many stays. After a bad one, the next one also waits. */
const stayEvery = 20
const stayPauseMs = 5000

/** The cost of a request that has failed. That of any other is its time. */
export const failed = Number.POSITIVE_INFINITY

export class ZoneComparison {
  #usualMs = 0
  #responses = 0
  /** When the first near request after the last near outcome was sent. */
  #waitingSince: number | undefined
  #doubt = 0
  #doubtedSince = 0
  #badAt = 0
  #badCost = failed
  #badShare = 0
  #wasLastBad = false
  #saved = 0
  /** That the far side has at most a quarter of the near side's bad requests (a sequential test, CUSUM). */
  #evidence = 0
  #sentFar = 0
  #stayedAt = Number.NEGATIVE_INFINITY

  /** Decides about the first attempt of a request. */
  sendsFar(now: number): boolean {
    this.#saved = Math.min(savedMax, this.#saved + comparedShare)
    if (this.#isTroubled && this.#evidence >= evidenceNeeded) return !this.#stays(now)
    // A server that hangs gives no outcomes, so its silence counts for each request that joins the wait.
    const silentMs = now - (this.#waitingSince ?? now)
    if (this.#isSlow(silentMs)) this.#onBad(silentMs, now)
    if (!this.#isTroubled || this.#saved < 1) return false
    this.#saved--
    return true
  }

  #stays(now: number): boolean {
    const isPaused = this.#wasLastBad && now - this.#stayedAt < stayPauseMs
    if (++this.#sentFar < stayEvery || isPaused) return false
    this.#sentFar = 0
    this.#stayedAt = now
    return true
  }

  onNearRequest(now: number): void {
    this.#waitingSince ??= now
  }

  /** @param cost  undefined for a request that says nothing about its server, such as one with a 4xx */
  onNearOutcome(cost: number | undefined, now: number): void {
    this.#waitingSince = undefined
    if (cost === undefined) return
    const isBad = cost === failed || this.#isSlow(cost)
    if (this.#doubt <= doubtTolerated) this.#learn(cost)
    if (isBad) this.#onBad(cost, now)
    else this.#onGood()
  }

  /** The attempt has ended without a response, which may be only because its client has left. */
  onNearUnanswered(ms: number, now: number): void {
    this.#waitingSince = undefined
    if (this.#isSlow(ms)) this.#onBad(ms, now)
  }

  onFarOutcome(cost: number | undefined): void {
    if (cost === undefined || !this.#isTroubled) return
    const isBetter = 2 * cost < this.#badCost
    // If the far side is as slow, this is the route's usual time now.
    if (!isBetter) this.#learn(cost)
    const share = Math.min(this.#badShare, 0.9)
    const ratio = isBetter ? (1 - share / 4) / (1 - share) : 1 / 4
    this.#evidence = Math.max(0, Math.min(evidenceMax, this.#evidence + Math.log(ratio)))
  }

  /** Ends the trouble, as when health checks have taken out the servers that caused it. */
  forgive(): void {
    this.#doubt = 0
    this.#evidence = 0
  }

  get #isTroubled(): boolean {
    return this.#doubt > doubtTolerated && this.#badAt - this.#doubtedSince >= troubleMs
  }

  #isSlow(ms: number): boolean {
    return this.#responses >= learningResponses && ms > this.#usualMs + Math.max(this.#usualMs, slowMarginMs)
  }

  #learn(ms: number): void {
    if (ms === failed) return
    const most = ++this.#responses <= learningResponses ? ms : usualGrowth * Math.max(this.#usualMs, 1)
    this.#usualMs = Math.max(usualDecay * this.#usualMs, Math.min(ms, most))
  }

  #onBad(cost: number, now: number): void {
    if (this.#doubt <= doubtTolerated) this.#doubtedSince = now
    this.#doubt = Math.min(doubtMax, this.#doubt + doubtOfBad)
    this.#badAt = now
    this.#badCost = cost
    this.#badShare += newest * (1 - this.#badShare)
    this.#wasLastBad = true
  }

  #onGood(): void {
    this.#doubt = Math.max(0, this.#doubt - 1)
    this.#badShare -= newest * this.#badShare
    this.#wasLastBad = false
    if (this.#doubt <= doubtTolerated) this.#evidence = 0
  }
}
