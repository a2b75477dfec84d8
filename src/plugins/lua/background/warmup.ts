// The timers without a delay that a plugin has started from `init_worker` or its first `configure`. They
// usually load what the plugin checks requests against, so its requests wait for them.
import { type Clock, waitAtMost } from '../../../base/clock.ts'
import { nextTurn } from '../../../base/event-loop.ts'

/** Requests and reloads wait this long. Then requests get 503 until each timer ends or completes a call. */
export const warmupMs = 5000

/** The timer has failed, has begun a long sleep, or counts as a loop. Its data may then be missing. */
export type EarlyEnd = 'failure' | 'sleep' | 'loop'

export class Warmup {
  readonly #clock: Clock
  readonly #lateAtMs: number
  readonly #onEarlyEnd: (how: EarlyEnd) => void
  readonly #timers = new Set<object>()
  /** The timers that have completed a call. A long poll never ends, sleeps or asks whether it should exit. */
  readonly #loops = new Set<object>()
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

  onCallEnded(timer: object): void {
    if (!this.#timers.has(timer)) return
    // Lua handles the call's result first.
    void nextTurn().then(() => {
      this.#loops.add(timer)
      this.#removeLoops()
    })
  }

  remove(timer: object, how?: EarlyEnd): void {
    if (!this.#timers.delete(timer)) return
    if (how) this.#onEarlyEnd(how)
    if (this.isOver) this.#over.resolve()
  }

  /** Returns undefined if there is nothing to wait for, or no time left. */
  wait(): Promise<void> | undefined {
    this.#removeLoops()
    if (this.isOver || this.remainingMs <= 0) return undefined
    return waitAtMost(this.#clock, this.remainingMs, this.over)
  }

  #removeLoops(): void {
    if (this.#loops.size === 0 || this.remainingMs > 0) return
    for (const timer of this.#loops) this.remove(timer, 'loop')
    this.#loops.clear()
  }
}
