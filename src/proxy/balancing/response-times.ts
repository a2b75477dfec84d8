// How quickly an address responds, for `algorithm: latency`. All threads write these numbers, and a lost
// update does no harm.

/** Indices. All numbers are in ms, and moments are on the monotonic clock. */
const averageAt = 0
const measuredAt = 1
/** When the first request after the last outcome was sent, or `notWaiting`. */
const waitingSinceAt = 2
const sentAt = 3

const notWaiting = 0
/** Stands for 0 in a number where 0 means that there is no value. */
const leastMs = 0.001
/** Least weight of the newest time in the average. */
const newest = 0.1
/**
 * Old times fade, so that a slow address is tried again: one that took 100 times as long as the others after
 * 33 s. A shorter half-life notices a recovery sooner, and sends more requests to an address that is still
 * slow.
 */
const halfLifeMs = 5000

export class ResponseTimes {
  static readonly bytes = (sentAt + 1) * Float64Array.BYTES_PER_ELEMENT
  readonly #numbers: Float64Array

  /** Uses the first `bytes` of the buffer. */
  constructor(buffer: SharedArrayBuffer) {
    this.#numbers = new Float64Array(buffer, 0, sentAt + 1)
  }

  get isMeasured(): boolean {
    return this.#at(averageAt) > 0
  }

  /**
   * Returns the time that a request is expected to take. An address that hangs gives no times, so its silence
   * counts too.
   */
  expectedMs(now: number): number {
    const average = this.#at(averageAt) * fading(now - this.#at(measuredAt))
    const since = this.#at(waitingSinceAt)
    const silence = since === notWaiting ? 0 : (now - since) * fading(now - this.#at(sentAt))
    return Math.max(average, silence, leastMs)
  }

  onRequest(now: number): void {
    this.#numbers[sentAt] = now
    if (this.#at(waitingSinceAt) === notWaiting) this.#numbers[waitingSinceAt] = Math.max(now, leastMs)
  }

  onResponse(ms: number, now: number): void {
    const before = this.#at(averageAt)
    const weight = before === 0 ? 1 : Math.max(newest, 1 - fading(now - this.#at(measuredAt)))
    this.#numbers[averageAt] = Math.max(leastMs, before + (ms - before) * weight)
    this.#numbers[measuredAt] = now
    this.endSilence()
  }

  /**
   * A request that has failed, or was given up, can show that the address is slow, but never that it is fast.
   */
  onFailure(ms: number, now: number): void {
    if (ms > this.#at(averageAt)) this.onResponse(ms, now)
    else this.endSilence()
  }

  endSilence(): void {
    this.#numbers[waitingSinceAt] = notWaiting
  }

  #at(index: number): number {
    return this.#numbers[index] as number
  }
}

/** Returns the share of a time that still counts at this age. */
function fading(ageMs: number): number {
  return Math.exp((-ageMs * Math.LN2) / halfLifeMs)
}
