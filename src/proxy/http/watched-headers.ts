import type { HeaderField } from './header-field.ts'
import { Headers } from './headers.ts'

/**
 * Request headers that record the names which plugins set or remove. A comparison before and after would miss
 * the removal of a header that is absent, which still affects routing and the client's lookalike headers
 * (with `_` for `-`).
 *
 * A request has these headers only if a name contains `_`, or if it is routed after `rewrite`.
 */
export class WatchedHeaders extends Headers {
  readonly #changed = new Set<string>()
  /** The client's fields with `_` in their names. A plugin that sets such a header creates a new field. */
  readonly #underscored: ReadonlySet<HeaderField>

  /** @param fields  as the client sent them */
  constructor(fields: HeaderField[]) {
    super(fields)
    this.#underscored = new Set(fields.filter(({ header }) => header.hasUnderscore))
  }

  override set(name: string, value: string): void {
    super.set(name, value)
    this.noteChange(name)
  }

  override append(name: string, value: string): void {
    super.append(name, value)
    this.noteChange(name)
  }

  override remove(name: string): void {
    super.remove(name)
    this.noteChange(name)
  }

  noteChange(name: string): void {
    this.#changed.add(name.toLowerCase())
  }

  /**
   * Returns the fields without the client's `X_Role` if `X-Role` has changed, since many servers treat both
   * alike (RFC 3875, 4.1.18).
   */
  withoutLookalikes(): readonly HeaderField[] {
    const changed = [...this.#changed].filter((name) => name.includes('-'))
    const imitates = (name: string) =>
      changed.some((changedName) => changedName !== name && dashed(changedName) === dashed(name))
    return this.fields.filter((field) => !this.#underscored.has(field) || !imitates(field.header.lower))
  }

  /**
   * Returns a copy of `received` with the same changes. Routes treat `X_Role` as `X-Role`, so a change of
   * `X-Role` also hides the client's `X_Role`.
   */
  appliedTo(received: Headers): Headers {
    const changed = this.#changed
    const isChanged = (name: string) => changed.has(name) || changed.has(dashed(name))
    const headers = new Headers(received.fields.filter(({ header }) => !isChanged(header.lower)))
    for (const name of changed) for (const value of this.all(name)) headers.append(name, value)
    return headers
  }
}

function dashed(name: string): string {
  return name.replaceAll('_', '-')
}
