import { Headers } from '../http/headers.ts'

/**
 * These headers record the names that plugins set or remove in the phase `rewrite`. A comparison before and
 * after would miss some changes: routes also match on headers that never go upstream, and those are absent
 * from this list even before a plugin removes them.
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
