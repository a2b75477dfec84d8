// Delays writes until all input of this event-loop iteration was read. Alternating reads and writes cost a
// fifth more, because each system call displaces the program from the CPU caches. With little input, nothing
// is delayed.

export interface Flushable {
  /** May be called with nothing to write. */
  flush(): void
}

export class WriteBatch {
  #pending: Flushable[] = []

  /** Calls `flush` at the end of this iteration. */
  add(one: Flushable): void {
    if (this.#pending.push(one) === 1) setImmediate(this.#flush)
  }

  readonly #flush = (): void => {
    const pending = this.#pending
    this.#pending = []
    for (const one of pending) one.flush()
  }
}
