// The values that an observer may see while a test writes: old and new value from the start of a write until
// it returns, the current one otherwise.

export class ExpectedState<State> {
  #possible: readonly State[]
  /** Values that were possible during each running `during`. */
  readonly #lookers = new Set<Set<State>>()

  constructor(state: State) {
    this.#possible = [state]
  }

  /** Current value, or the one of the running write. */
  get newest(): State {
    return this.#possible.at(-1) as State
  }

  /** Changes the value by `write`, one change at a time. After an error both values stay possible. */
  async change<T>(next: State, write: () => Promise<T>): Promise<T> {
    this.#possible = [...this.#possible, next]
    for (const seen of this.#lookers) seen.add(next)
    const written = await write()
    this.#possible = [next]
    return written
  }

  /** Resolves with the result of `look` and all values that were possible meanwhile. */
  async during<T>(look: () => Promise<T>): Promise<{ found: T; states: readonly State[] }> {
    const seen = new Set(this.#possible)
    this.#lookers.add(seen)
    try {
      return { found: await look(), states: [...seen] }
    } finally {
      this.#lookers.delete(seen)
    }
  }
}
