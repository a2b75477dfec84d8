import { Headers } from '../http/headers.ts'

/**
 * Headers that remember the names that plugins have set or removed. Comparing the fields would not do: routes
 * also look at fields that never go upstream, and a plugin that removes such a field changes nothing here.
 */
export class WatchedHeaders extends Headers {
  readonly #changed = new Set<string>()

  override set(name: string, value: string): void {
    super.set(name, value)
    this.#changed.add(name.toLowerCase())
  }

  override append(name: string, value: string): void {
    super.append(name, value)
    this.#changed.add(name.toLowerCase())
  }

  override remove(name: string): void {
    super.remove(name)
    this.#changed.add(name.toLowerCase())
  }

  /**
   * Returns a copy of `received` with the same changes. Routes take `X_Role` for `X-Role`, so a change of
   * `X-Role` also hides the client's `X_Role`.
   */
  appliedTo(received: Headers): Headers {
    const changed = this.#changed
    const isChanged = (name: string) => changed.has(name) || changed.has(name.replaceAll('_', '-'))
    const headers = new Headers(received.fields.filter(({ header }) => !isChanged(header.lower)))
    for (const name of changed) for (const value of this.all(name)) headers.append(name, value)
    return headers
  }
}
