// The timers without a delay that a plugin has started from `init_worker` or its first `configure`. They
// usually load what the plugin checks requests against, so its requests wait for them.
import { type Clock, waitAtMost } from '../../../base/clock.ts'

/**
 * Requests and reloads wait this long. Then requests get 503 until each timer ends or is classified as an
 * endless loop.
 */
export const warmupMs = 5000

/**
 * A timer that makes different calls may still be loading, as with a token and then a list. After the default
 * timeout of a call, it counts as a loop all the same, so that its plugin does not reject requests forever.
 */
const loadMsMax = 60_000

/** The timer has failed, has begun a long sleep, or counts as a loop. Its data may then be missing. */
export type EarlyEnd = 'failure' | 'sleep' | 'loop'

export class Warmup {
  readonly #clock: Clock
  readonly #deadlineMs: number
  readonly #onEarlyEnd: (how: EarlyEnd) => void
  readonly #timers = new Map<object, { readonly completed: Set<string>; isRepeating: boolean }>()
  readonly #over = Promise.withResolvers<void>()

  constructor(clock: Clock, onEarlyEnd: (how: EarlyEnd) => void) {
    this.#clock = clock
    this.#onEarlyEnd = onEarlyEnd
    this.#deadlineMs = clock.monotonic() + warmupMs
  }

  get isOver(): boolean {
    return this.#timers.size === 0
  }

  /** The time until requests no longer wait. It is negative afterwards. */
  get remainingMs(): number {
    return Math.ceil(this.#deadlineMs - this.#clock.monotonic())
  }

  /** Resolves when the last timer is removed. */
  get over(): Promise<void> {
    return this.#over.promise
  }

  add(timer: object): void {
    this.#timers.set(timer, { completed: new Set(), isRepeating: false })
  }

  /**
   * A long poll never ends, sleeps or checks whether it should exit, but it repeats its call.
   * @param target  see `CallIdentity`
   */
  onCall(timer: object, target: string, result: Promise<unknown>): void {
    const calls = this.#timers.get(timer)
    if (!calls) return
    calls.isRepeating ||= calls.completed.has(target)
    result.then(
      () => calls.completed.add(target),
      () => undefined,
    )
    this.#removeLoops()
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
    if (this.isOver || this.remainingMs > 0) return
    const isOverdue = warmupMs - this.remainingMs >= loadMsMax
    for (const [timer, { completed, isRepeating }] of this.#timers)
      if (isRepeating || (isOverdue && completed.size > 0)) this.remove(timer, 'loop')
  }
}
