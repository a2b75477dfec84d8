// Delays writes until all input of this event loop iteration has been read. Alternating reads and writes cost
// a fifth more, because each system call displaces the program from the CPU caches. With little input,
// nothing is delayed.
//
// Connections that wait to be accepted are input too. Node accepts one per iteration, so a busy worker would
// serve all its open connections between any two new ones. While new connections are queued, the batch
// therefore holds back its writes: peers that receive nothing send nothing more, so the iterations become
// short.
import type { Clock } from './clock.ts'

export interface Flushable {
  /** May be called with nothing to write. */
  flush(): void
}

/**
 * Writes are held at most this long, plus twice the duration of the previous event loop iteration. So a flood
 * of connections leaves time for the open ones, and a slow machine still accepts many at once.
 */
export const holdMs = 25

/** All listeners and upstream connections of a worker share one batch. */
export class WriteBatch {
  readonly #clock: Clock
  #pending: Flushable[] = []
  #isScheduled = false
  #hasAccepted = false
  /** Exists while each event loop iteration accepts a connection. Its times are on the monotonic clock. */
  #burst: { readonly flushedAt: number; heldUntil?: number } | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** True while writes are held for connections that wait to be accepted. */
  get isHolding(): boolean {
    return this.#burst?.heldUntil !== undefined
  }

  /** Calls `flush` at the end of this event loop iteration, or once the waiting connections are accepted. */
  add(writer: Flushable): void {
    this.#pending.push(writer)
    this.#schedule()
  }

  /**
   * Makes the flush of `writer`, which was added before, come at the end of this event loop iteration even
   * while writes are held.
   */
  exempt(writer: Flushable): void {
    if (this.#burst) setImmediate(() => writer.flush())
  }

  /**
   * Call this when a listener has accepted a connection within the connection limit. A worker at its limit
   * must not hold writes: it would spend its time on connections that it has to shed.
   */
  onAccept(): void {
    this.#hasAccepted = true
    this.#schedule()
  }

  #schedule(): void {
    if (!this.#isScheduled) setImmediate(this.#endIteration)
    this.#isScheduled = true
  }

  readonly #endIteration = (): void => {
    this.#isScheduled = false
    if (this.#hasAccepted) {
      this.#hasAccepted = false
      // Only the next iteration shows whether another connection waits.
      this.#schedule()
      if (this.#holdsBurst()) return
    } else this.#burst = undefined
    const pending = this.#pending
    this.#pending = []
    for (const writer of pending) writer.flush()
  }

  /**
   * Returns true if writes should be held. One connection is not enough: only a second accept in a row shows
   * that there is a queue.
   */
  #holdsBurst(): boolean {
    const now = this.#clock.monotonic()
    const burst = this.#burst
    if (burst) {
      burst.heldUntil ??= now + holdMs + 2 * (now - burst.flushedAt)
      if (now < burst.heldUntil) return true
    }
    this.#burst = { flushedAt: now }
    return false
  }
}
