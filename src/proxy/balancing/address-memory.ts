// What all threads of a node know about one address of an upstream: its health, its latency, and its open
// requests.
import {
  countsOf,
  isAvailable,
  isDown,
  isGone,
  isOnTrial,
  type Report,
  step,
  withPresence,
  withTrials,
  withVerdict,
} from './health.ts'
import { ResponseTimes } from './response-times.ts'
import { TrialSchedule } from './trial-schedule.ts'

/** The buffer begins with the response times and the schedule of trials. */
const numbersOffset = ResponseTimes.bytes + TrialSchedule.bytes

/** Indices. The open requests of worker 1 follow. */
const wordAt = 0
const doubtAt = 1

/**
 * A good response lessens the doubt by 1, so the doubt grows while more than a quarter of the requests fail.
 */
const doubtOfFailure = 3
/**
 * Healthy addresses fail now and then too. If that counted, they could not take the requests of a slow
 * address.
 */
const doubtTolerated = 2 * doubtOfFailure
/** Ten good responses in a row end any doubt. */
const doubtMax = doubtTolerated + 10

export class AddressMemory {
  readonly buffer: SharedArrayBuffer
  readonly times: ResponseTimes
  readonly trials: TrialSchedule
  readonly #numbers: Int32Array

  static bufferFor(workers: number): SharedArrayBuffer {
    return new SharedArrayBuffer(numbersOffset + (doubtAt + 1 + workers) * Int32Array.BYTES_PER_ELEMENT)
  }

  constructor(buffer: SharedArrayBuffer) {
    this.buffer = buffer
    this.times = new ResponseTimes(buffer)
    this.trials = new TrialSchedule(buffer, ResponseTimes.bytes)
    this.#numbers = new Int32Array(buffer, numbersOffset)
  }

  get isAvailable(): boolean {
    return isAvailable(Atomics.load(this.#numbers, wordAt))
  }

  get isDown(): boolean {
    return isDown(Atomics.load(this.#numbers, wordAt))
  }

  get isGone(): boolean {
    return isGone(Atomics.load(this.#numbers, wordAt))
  }

  get isOnTrial(): boolean {
    return isOnTrial(Atomics.load(this.#numbers, wordAt))
  }

  get counts(): number {
    return countsOf(Atomics.load(this.#numbers, wordAt))
  }

  /** Returns true if the verdict has changed. */
  report(report: Report, limit: number): boolean {
    return this.#change((word) => step(word, report, limit))
  }

  /** Returns true if the verdict has changed. */
  setVerdict(isHealthy: boolean): boolean {
    return this.#change((word) => withVerdict(word, isHealthy))
  }

  setTrials(hasTrials: boolean): void {
    this.#change((word) => withTrials(word, hasTrials))
  }

  /** Returns true if the verdict has changed. A verdict that was given during the trial holds. */
  passTrial(): boolean {
    return this.#change((word) => (isOnTrial(word) ? withVerdict(word, true) : word))
  }

  /** A change is visible to all threads before any message that follows. */
  setPresence(isPresent: boolean): void {
    this.#change((word) => withPresence(word, isPresent))
  }

  #change(change: (word: number) => number): boolean {
    const numbers = this.#numbers
    for (let word = Atomics.load(numbers, wordAt); ; ) {
      const next = change(word)
      // A success of a healthy address changes nothing, and writes nothing.
      if (next === word) return false
      const found = Atomics.compareExchange(numbers, wordAt, word, next)
      if (found === word) return isDown(word) !== isDown(next)
      word = found
    }
  }

  /**
   * True if the address has failed often lately, whatever its health checks say. Lost updates of other
   * threads do no harm.
   */
  get isDoubted(): boolean {
    return (this.#numbers[doubtAt] as number) > doubtTolerated
  }

  raiseDoubt(): void {
    this.#numbers[doubtAt] = Math.min((this.#numbers[doubtAt] as number) + doubtOfFailure, doubtMax)
  }

  lessenDoubt(): void {
    const doubt = this.#numbers[doubtAt] as number
    if (doubt > 0) this.#numbers[doubtAt] = doubt - 1
  }

  /** Requests of all workers. */
  get open(): number {
    const numbers = this.#numbers
    let sum = 0
    for (let i = doubtAt + 1; i < numbers.length; i++) sum += Atomics.load(numbers, i)
    return sum
  }

  /** @param worker  from 1 */
  addOpen(worker: number, count: 1 | -1): void {
    Atomics.add(this.#numbers, doubtAt + worker, count)
  }

  /** Forgets the requests of a worker that has ended. */
  clearOpen(worker: number): void {
    Atomics.store(this.#numbers, doubtAt + worker, 0)
    this.times.endSilence()
  }
}
