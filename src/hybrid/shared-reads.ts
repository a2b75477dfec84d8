// Lets many data planes share one read of Postgres.
//
// Invariant: each caller gets the result of a read that began after its call. A running read may have missed
// a commit that the caller must see, so callers that come during a read share the next one.
import type { Clock } from '../base/clock.ts'

interface Turns {
  /** Resolves when the last read has ended and its gap has passed. */
  readonly free: Promise<unknown>
  next?: Promise<unknown>
}

export class SharedReads {
  readonly #clock: Clock
  readonly #turns = new Map<string, Turns>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * @param key    equal for calls whose `read` does the same
   * @param gapMs  minimum time between the beginnings of two reads; more callers share a read, and wait
   *   longer
   */
  read<T>(key: string, read: () => Promise<T>, gapMs = 0): Promise<T> {
    const turns = this.#turns.get(key)
    if (!turns) return this.#begin(key, read, gapMs)
    turns.next ??= turns.free.then(() => this.#begin(key, read, gapMs))
    return turns.next as Promise<T>
  }

  #begin<T>(key: string, read: () => Promise<T>, gapMs: number): Promise<T> {
    const running = read()
    const turns: Turns = { free: Promise.allSettled([running, gapMs > 0 && this.#clock.sleep(gapMs)]) }
    this.#turns.set(key, turns)
    void turns.free.then(() => {
      if (!turns.next) this.#turns.delete(key)
    })
    return running
  }
}
