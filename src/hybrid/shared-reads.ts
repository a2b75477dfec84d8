// Lets many data planes share one read of Postgres.
//
// Invariant: each caller gets the result of a read that began after its call. A running read may have missed
// a commit that the caller must see, so callers that come during a read share the next one.

interface Turns {
  readonly running: Promise<unknown>
  next?: Promise<unknown>
}

export class SharedReads {
  readonly #turns = new Map<string, Turns>()

  /** @param key  equal for calls whose `read` does the same */
  read<T>(key: string, read: () => Promise<T>): Promise<T> {
    const turns = this.#turns.get(key)
    if (!turns) return this.#begin(key, read)
    const begin = () => this.#begin(key, read)
    turns.next ??= turns.running.then(begin, begin)
    return turns.next as Promise<T>
  }

  #begin<T>(key: string, read: () => Promise<T>): Promise<T> {
    const turns: Turns = { running: read() }
    this.#turns.set(key, turns)
    const end = () => turns.next ?? this.#turns.delete(key)
    turns.running.then(end, end).catch(() => undefined)
    return turns.running as Promise<T>
  }
}
