// Requests in a worker that wait until it has applied a log position.
import type { Clock } from '../base/clock.ts'
import type { Position } from '../base/stamp.ts'
import { Throttle } from '../base/throttle.ts'

/**
 * Minimum time between two pulls of the event log that waiting requests cause: clients can request any
 * position. A worker's requests for pulls have the same gap.
 */
export const pullGapMs = 100

interface Waiter {
  readonly position: Position
  readonly release: () => void
}

export class PositionWaiters {
  readonly #waiters = new Set<Waiter>()
  readonly #requestPull: Throttle

  /** @param requestPull  called with the highest awaited position, at least once after each new waiter */
  constructor(clock: Clock, requestPull: (position: Position) => void) {
    this.#requestPull = new Throttle(clock, pullGapMs, () => {
      if (this.#waiters.size > 0) requestPull(this.#highest())
    })
  }

  /** Resolves once `position` is applied, `signal` aborts, or `releaseAll` is called. Never rejects. */
  async wait(position: Position, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const release = () => resolve()
    const waiter = { position, release }
    signal.addEventListener('abort', release)
    this.#waiters.add(waiter)
    this.#requestPull.call()
    await promise
    this.#waiters.delete(waiter)
    signal.removeEventListener('abort', release)
  }

  release(applied: Position): void {
    for (const { position, release } of this.#waiters) if (position <= applied) release()
  }

  releaseAll(): void {
    this.release(Number.POSITIVE_INFINITY)
  }

  #highest(): Position {
    let highest = 0
    for (const { position } of this.#waiters) highest = Math.max(highest, position)
    return highest
  }
}
