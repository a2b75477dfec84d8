// Schedules trials: client requests that test an unhealthy address that no probe would make healthy again.
// The main thread starts the schedule, and the workers compete for each trial. Taking a trial also schedules
// the next one, so a trial without an outcome blocks nothing.

/** Indices into the shared numbers. Both values are in ticks. */
const dueIndex = 0
const delayIndex = 1

/**
 * Timestamps are stored as 32-bit numbers, for compare-and-swap. Their differences are right for six years.
 */
const tickMs = 100
/** About the time that a server takes to restart. */
const firstDelayMs = 10_000
/**
 * The delay doubles with each trial. This bound is the longest time for which a recovered address stays
 * unused.
 */
const delayMsMax = 300_000

export class TrialSchedule {
  static readonly bytes = (delayIndex + 1) * Int32Array.BYTES_PER_ELEMENT
  readonly #numbers: Int32Array

  constructor(buffer: SharedArrayBuffer, byteOffset: number) {
    this.#numbers = new Int32Array(buffer, byteOffset, delayIndex + 1)
  }

  /** @param now  on the monotonic clock, as in the other methods */
  start(now: number): void {
    Atomics.store(this.#numbers, delayIndex, firstDelayMs / tickMs)
    Atomics.store(this.#numbers, dueIndex, ticksOf(now + firstDelayMs))
  }

  isDue(now: number): boolean {
    return hasCome(Atomics.load(this.#numbers, dueIndex), now)
  }

  /** Returns true for one caller each time that a trial is due. */
  take(now: number): boolean {
    const numbers = this.#numbers
    const due = Atomics.load(numbers, dueIndex)
    if (!hasCome(due, now)) return false
    const delay = Math.min(2 * Atomics.load(numbers, delayIndex), delayMsMax / tickMs)
    if (Atomics.compareExchange(numbers, dueIndex, due, ticksOf(now) + delay) !== due) return false
    Atomics.store(numbers, delayIndex, delay)
    return true
  }
}

function ticksOf(ms: number): number {
  return Math.floor(ms / tickMs) | 0
}

function hasCome(tick: number, now: number): boolean {
  return ((ticksOf(now) - tick) | 0) >= 0
}
