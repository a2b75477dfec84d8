// How quickly an address responds, for `algorithm: latency`. All threads write these numbers, and a lost
// update does no harm.

/** Indices into the shared numbers. All values are in ms, and timestamps are on the monotonic clock. */
const averageIndex = 0
const measuredAtIndex = 1
/** When the first request after the last outcome was sent, or `notWaiting`. */
const waitingSinceIndex = 2
const sentAtIndex = 3

const notWaiting = 0
/** Stored instead of 0 in a field where 0 means that there is no value. */
const minMs = 0.001
/** The minimum weight of the newest sample in the moving average. */
const newestWeightMin = 0.1
/**
 * Old samples decay, so that a slow address is tried again: an address that took 100 times as long as the
 * others is tried after 33 s. A shorter half-life detects a recovery sooner, but sends more requests to an
 * address that is still slow.
 */
const halfLifeMs = 5000

export class ResponseTimes {
  static readonly bytes = (sentAtIndex + 1) * Float64Array.BYTES_PER_ELEMENT
  readonly #numbers: Float64Array

  /** Uses the first `bytes` of the buffer. */
  constructor(buffer: SharedArrayBuffer) {
    this.#numbers = new Float64Array(buffer, 0, sentAtIndex + 1)
  }

  get isMeasured(): boolean {
    return this.#at(averageIndex) > 0
  }

  /**
   * Returns the time that a request is expected to take. An address that hangs produces no samples, so the
   * time since its oldest unanswered request (its silence) counts too.
   */
  expectedMs(now: number): number {
    const average = this.#at(averageIndex) * decay(now - this.#at(measuredAtIndex))
    const since = this.#at(waitingSinceIndex)
    const silence = since === notWaiting ? 0 : (now - since) * decay(now - this.#at(sentAtIndex))
    return Math.max(average, silence, minMs)
  }

  onRequest(now: number): void {
    this.#numbers[sentAtIndex] = now
    if (this.#at(waitingSinceIndex) === notWaiting) this.#numbers[waitingSinceIndex] = Math.max(now, minMs)
  }

  onResponse(ms: number, now: number): void {
    const average = this.#at(averageIndex)
    const weight = average === 0 ? 1 : Math.max(newestWeightMin, 1 - decay(now - this.#at(measuredAtIndex)))
    this.#numbers[averageIndex] = Math.max(minMs, average + (ms - average) * weight)
    this.#numbers[measuredAtIndex] = now
    this.endSilence()
  }

  /**
   * A request that has failed, or was aborted, can show that the address is slow, but never that it is fast.
   */
  onFailure(ms: number, now: number): void {
    if (ms > this.#at(averageIndex)) this.onResponse(ms, now)
    else this.endSilence()
  }

  endSilence(): void {
    this.#numbers[waitingSinceIndex] = notWaiting
  }

  #at(index: number): number {
    return this.#numbers[index] as number
  }
}

/** Returns the weight that a sample still has at this age. */
function decay(ageMs: number): number {
  return Math.exp((-ageMs * Math.LN2) / halfLifeMs)
}
