// The timers without a delay that a plugin has started from `init_worker` or its first `configure`. They
// usually load what the plugin checks requests against, so its requests wait for them.
import { type Clock, waitAtMost } from '../../../base/clock.ts'

/** Requests and reloads wait this long. After that, requests get 503 until the timers have ended. */
export const warmupMs = 5000

/** The timer has failed, or has begun a long sleep. Its data may then be missing. */
export type EarlyEnd = 'failure' | 'sleep'

export class Warmup {
  readonly #clock: Clock
  readonly #lateAtMs: number
  readonly #onEarlyEnd: (how: EarlyEnd) => void
  readonly #timers = new Set<object>()
  readonly #over = Promise.withResolvers<void>()

  constructor(clock: Clock, onEarlyEnd: (how: EarlyEnd) => void) {
    this.#clock = clock
    this.#onEarlyEnd = onEarlyEnd
    this.#lateAtMs = clock.monotonic() + warmupMs
  }

  get isOver(): boolean {
    return this.#timers.size === 0
  }

  /** The time until requests no longer wait. It is negative afterwards. */
  get remainingMs(): number {
    return Math.ceil(this.#lateAtMs - this.#clock.monotonic())
  }

  /** Resolves when the last timer is removed. */
  get over(): Promise<void> {
    return this.#over.promise
  }

  add(timer: object): void {
    this.#timers.add(timer)
  }

  remove(timer: object, how?: EarlyEnd): void {
    if (!this.#timers.delete(timer)) return
    if (how) this.#onEarlyEnd(how)
    if (this.isOver) this.#over.resolve()
  }

  /** Returns undefined if there is nothing to wait for, or no time left. */
  wait(): Promise<void> | undefined {
    if (this.isOver || this.remainingMs <= 0) return undefined
    return waitAtMost(this.#clock, this.remainingMs, this.over)
  }
}
