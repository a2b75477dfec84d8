// Notes about a conversion: settings without an equivalent, and settings with another meaning.
import type { ReportedError } from '../../reports/configuration-change.ts'

export interface Note {
  /** The field of the converted entity, for example `request_path`. */
  readonly field?: string
  readonly message: string
  /** The remedy. */
  readonly hint: string
}

export class Notes {
  /** Names of entities by kind and note, so that equal notes appear once. */
  readonly #groups = new Map<string, { readonly kind: string; readonly note: Note; names: Set<string> }>()

  /** @param name  undefined for all entities of the kind */
  add(kind: string, name: string | undefined, note: Note): void {
    const key = JSON.stringify([kind, name === undefined, note])
    const group = this.#groups.get(key) ?? { kind, note, names: new Set() }
    if (name !== undefined) group.names.add(name)
    this.#groups.set(key, group)
  }

  toJSON(): ReportedError[] {
    const errors = [...this.#groups.values()].map(
      ({ kind, names, note: { field = null, message, hint } }) => {
        const entity =
          names.size === 1 ? `${kind} ${[...names][0]}` : `${kind}s ${[...names].sort().join(', ')}`.trimEnd()
        return { code: 'converted', message, hint, file: null, line: null, entity, field }
      },
    )
    return errors.sort((a, b) => (a.entity < b.entity ? -1 : 1))
  }
}
