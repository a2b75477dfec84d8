// Lets many data planes share one read of Postgres.
//
// Invariant: each caller gets the result of a read that began after its call. A running read may have missed
// a commit that the caller must see, so callers that come during a read share the next one.
import type { Clock } from '../base/clock.ts'

interface ReadState {
  /** Resolves when the last read has ended and its gap has passed. */
  readonly free: Promise<unknown>
  next?: Promise<unknown>
}

export class SharedReads {
  readonly #clock: Clock
  readonly #states = new Map<string, ReadState>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * @param key    equal for calls whose `read` does the same
   * @param gapMs  minimum time between the beginnings of two reads; more callers share a read, and wait
   *   longer
   */
  read<T>(key: string, read: () => Promise<T>, gapMs = 0): Promise<T> {
    const state = this.#states.get(key)
    if (!state) return this.#begin(key, read, gapMs)
    state.next ??= state.free.then(() => this.#begin(key, read, gapMs))
    return state.next as Promise<T>
  }

  #begin<T>(key: string, read: () => Promise<T>, gapMs: number): Promise<T> {
    const running = read()
    const state: ReadState = { free: Promise.allSettled([running, gapMs > 0 && this.#clock.sleep(gapMs)]) }
    this.#states.set(key, state)
    void state.free.then(() => {
      if (!state.next) this.#states.delete(key)
    })
    return running
  }
}
