// A deadline in shared memory. One thread sets it, and all threads can check it without a message.
import type { Clock, ClockReading } from '../clock.ts'

export function deadlineBuffer(): SharedArrayBuffer {
  return new SharedArrayBuffer(2 * Float64Array.BYTES_PER_ELEMENT)
}

export class Deadline {
  readonly #moment: Float64Array
  readonly #clock: Clock

  /** In the past until it is set. */
  constructor(buffer: SharedArrayBuffer, clock: Clock) {
    this.#moment = new Float64Array(buffer)
    this.#clock = clock
  }

  /**
   * The two writes are not atomic. A reader between them may see a later deadline as passed for a moment, and
   * sees an earlier one as soon as one clock says so.
   */
  set({ monotonic, wall }: ClockReading): void {
    this.#moment[0] = monotonic
    this.#moment[1] = wall
  }

  /** Expires it until it is set again. */
  clear(): void {
    this.#moment.fill(0)
  }

  /**
   * Checks both clocks: one may have paused while the machine slept, and the other may have been set back.
   */
  hasPassed(): boolean {
    const moment = this.#moment
    return this.#clock.monotonic() > (moment[0] as number) || this.#clock.now() > (moment[1] as number)
  }
}
