// Delays writes until all input of this turn of the event loop was read. Alternating reads and writes cost a
// fifth more, because each system call displaces the program from the CPU caches. With little input, nothing
// is delayed.
//
// Connections that wait to be accepted are input too. Node accepts one for each turn, so a busy worker would
// serve all its open connections between any two new ones. While they queue, the batch therefore holds its
// writes: peers that get nothing send nothing more, and the turns become short.
import type { Clock } from './clock.ts'

export interface Flushable {
  /** May be called with nothing to write. */
  flush(): void
}

/**
 * Writes are held at most this long, plus twice the turn before. So a flood of connections leaves time for
 * the open ones, and a slow machine still accepts many at once.
 */
export const holdMs = 25

/** All listeners and upstream connections of a worker share one batch. */
export class WriteBatch {
  readonly #clock: Clock
  #pending: Flushable[] = []
  #isScheduled = false
  #hasAccepted = false
  /** Exists while each turn accepts a connection. Its times are on the monotonic clock. */
  #burst: { readonly flushedAt: number; heldUntil?: number } | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** True while writes are held for connections that wait to be accepted. */
  get isHolding(): boolean {
    return this.#burst?.heldUntil !== undefined
  }

  /** Calls `flush` at the end of this turn, or once the waiting connections are accepted. */
  add(one: Flushable): void {
    this.#pending.push(one)
    this.#schedule()
  }

  /** Makes the flush of `one`, which was added before, come at the end of this turn even during a hold. */
  exempt(one: Flushable): void {
    if (this.#burst) setImmediate(() => one.flush())
  }

  /**
   * A listener has accepted a connection within the limit. A full worker must hold nothing: it would
   * spend its time on connections that it has to shed.
   */
  onAccept(): void {
    this.#hasAccepted = true
    this.#schedule()
  }

  #schedule(): void {
    if (!this.#isScheduled) setImmediate(this.#endTurn)
    this.#isScheduled = true
  }

  readonly #endTurn = (): void => {
    this.#isScheduled = false
    if (this.#hasAccepted) {
      this.#hasAccepted = false
      // Only the next turn shows whether another connection waits.
      this.#schedule()
      if (this.#holdsBurst()) return
    } else this.#burst = undefined
    const pending = this.#pending
    this.#pending = []
    for (const one of pending) one.flush()
  }

  /** A single connection holds nothing: only the second one in a row shows a queue. */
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
