// A deadline in shared memory. One thread sets it, and all threads can check it without a message.
import type { Clock, ClockReading } from '../clock.ts'

export function deadlineBuffer(): SharedArrayBuffer {
  return new SharedArrayBuffer(3 * Float64Array.BYTES_PER_ELEMENT)
}

export class Deadline {
  /** The monotonic time, the wall time, and 1 while the deadline is barred (forced to count as passed). */
  readonly #state: Float64Array
  readonly #clock: Clock

  /** In the past until it is set. */
  constructor(buffer: SharedArrayBuffer, clock: Clock) {
    this.#state = new Float64Array(buffer)
    this.#clock = clock
  }

  /**
   * The two writes are not atomic. A reader between them may see a later deadline as passed for a moment, and
   * sees an earlier one as soon as one clock says so.
   */
  set({ monotonic, wall }: ClockReading): void {
    this.#state[0] = monotonic
    this.#state[1] = wall
  }

  /** Expires the deadline until it is set again. */
  clear(): void {
    this.#state.fill(0, 0, 2)
  }

  /** Sets the deadline to infinity. Checks then read no clock. */
  lift(): void {
    this.#state.fill(Number.POSITIVE_INFINITY, 0, 2)
  }

  /** A barred deadline counts as passed, whatever its time is. */
  setBarred(isBarred: boolean): void {
    this.#state[2] = Number(isBarred)
  }

  get isBarred(): boolean {
    return this.#state[2] !== 0
  }

  /**
   * Checks both clocks: one may have paused while the machine slept, and the other may have been set back.
   */
  hasPassed(): boolean {
    const moment = this.#state
    if (moment[2] !== 0) return true
    if (moment[0] === Number.POSITIVE_INFINITY) return false
    return this.#clock.monotonic() > (moment[0] as number) || this.#clock.now() > (moment[1] as number)
  }
}
