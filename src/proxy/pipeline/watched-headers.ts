import { Headers } from '../http/headers.ts'

/**
 * Headers that remember the names that plugins have set or removed. Comparing the fields would not do: routes also look at fields that
 * never go upstream, and a plugin that removes such a field changes nothing here.
 */
export class WatchedHeaders extends Headers {
  readonly #changed = new Set<string>()

  override set(name: string, value: string): void {
    super.set(name, value)
    this.#changed.add(name)
  }

  override append(name: string, value: string): void {
    super.append(name, value)
    this.#changed.add(name)
  }

  override remove(name: string): void {
    super.remove(name)
    this.#changed.add(name)
  }

  /** Returns a copy of `received` with the same changes. */
  appliedTo(received: Headers): Headers {
    const headers = received.copy()
    for (const name of this.#changed) {
      headers.remove(name)
      for (const value of this.all(name)) headers.append(name, value)
    }
    return headers
  }
}
