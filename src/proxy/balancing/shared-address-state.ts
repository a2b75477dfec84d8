// The state of one upstream address, in memory that all threads of a node share: its health, its latency, and
// its open requests. A trial is a client's request that tests whether an unhealthy address has recovered.
import {
  applyReport,
  isAvailable,
  isDown,
  isOnTrial,
  isRemoved,
  type Report,
  withHealth,
  withPresence,
  withTrials,
} from './health.ts'
import { ResponseTimes } from './response-times.ts'
import { TrialSchedule } from './trial-schedule.ts'

/** The buffer begins with the response times and the schedule of trials. */
const numbersOffset = ResponseTimes.bytes + TrialSchedule.bytes

/**
 * Indices into `#numbers`: the health word (health.ts) and the failure score. One count of open requests per
 * worker follows.
 */
const healthWordIndex = 0
const failureScoreIndex = 1

/**
 * A failure adds this to the failure score, and a good response subtracts 1. So the score grows while more
 * than a quarter of the requests fail.
 */
const scorePerFailure = 3
/**
 * Healthy addresses fail now and then too. If that counted, they could not take over requests from a slow
 * address.
 */
const toleratedScore = 2 * scorePerFailure
/** Ten consecutive good responses bring any score back to the tolerated level. */
const scoreMax = toleratedScore + 10

export class SharedAddressState {
  readonly buffer: SharedArrayBuffer
  readonly times: ResponseTimes
  readonly trials: TrialSchedule
  readonly #numbers: Int32Array

  static bufferFor(workers: number): SharedArrayBuffer {
    return new SharedArrayBuffer(
      numbersOffset + (failureScoreIndex + 1 + workers) * Int32Array.BYTES_PER_ELEMENT,
    )
  }

  constructor(buffer: SharedArrayBuffer) {
    this.buffer = buffer
    this.times = new ResponseTimes(buffer)
    this.trials = new TrialSchedule(buffer, ResponseTimes.bytes)
    this.#numbers = new Int32Array(buffer, numbersOffset)
  }

  get isAvailable(): boolean {
    return isAvailable(Atomics.load(this.#numbers, healthWordIndex))
  }

  get isDown(): boolean {
    return isDown(Atomics.load(this.#numbers, healthWordIndex))
  }

  get isRemoved(): boolean {
    return isRemoved(Atomics.load(this.#numbers, healthWordIndex))
  }

  get isOnTrial(): boolean {
    return isOnTrial(Atomics.load(this.#numbers, healthWordIndex))
  }

  /** Returns true if the health status has changed. */
  report(report: Report, limit: number): boolean {
    return this.#change((word) => applyReport(word, report, limit))
  }

  /** Returns true if the health status has changed. */
  setHealthy(isHealthy: boolean): boolean {
    return this.#change((word) => withHealth(word, isHealthy))
  }

  setTrials(hasTrials: boolean): void {
    this.#change((word) => withTrials(word, hasTrials))
  }

  /**
   * Returns true if the health status has changed. A status that was set during the trial takes precedence.
   */
  passTrial(): boolean {
    return this.#change((word) => (isOnTrial(word) ? withHealth(word, true) : word))
  }

  /** A change is visible to all threads before any message that follows. */
  setPresence(isPresent: boolean): void {
    this.#change((word) => withPresence(word, isPresent))
  }

  #change(change: (word: number) => number): boolean {
    const numbers = this.#numbers
    for (let word = Atomics.load(numbers, healthWordIndex); ; ) {
      const next = change(word)
      // A success of a healthy address changes nothing, and writes nothing.
      if (next === word) return false
      const found = Atomics.compareExchange(numbers, healthWordIndex, word, next)
      if (found === word) return isDown(word) !== isDown(next)
      word = found
    }
  }

  /**
   * True if the address has failed often lately, regardless of its health checks. Lost updates of other
   * threads do no harm.
   */
  get isFailingOften(): boolean {
    return (this.#numbers[failureScoreIndex] as number) > toleratedScore
  }

  raiseFailureScore(): void {
    this.#numbers[failureScoreIndex] = Math.min(
      (this.#numbers[failureScoreIndex] as number) + scorePerFailure,
      scoreMax,
    )
  }

  lowerFailureScore(): void {
    const score = this.#numbers[failureScoreIndex] as number
    if (score > 0) this.#numbers[failureScoreIndex] = score - 1
  }

  /** The number of open requests, summed over all workers. */
  get open(): number {
    const numbers = this.#numbers
    let sum = 0
    for (let i = failureScoreIndex + 1; i < numbers.length; i++) sum += Atomics.load(numbers, i)
    return sum
  }

  /** @param worker  the worker's number, starting at 1 */
  addOpen(worker: number, count: 1 | -1): void {
    Atomics.add(this.#numbers, failureScoreIndex + worker, count)
  }

  /** Clears the open requests of a worker that has exited. */
  clearOpen(worker: number): void {
    Atomics.store(this.#numbers, failureScoreIndex + worker, 0)
    this.times.endSilence()
  }
}
