// Labels stored rows for messages, as `labelOf` labels entries.
import type { Json, Row } from '../../../base/json.ts'
import type { Entity } from '../../../model/schema.ts'
import { foreignFields, type Labelled, labelOf } from '../entry.ts'

export class RowLabels {
  readonly #entities: ReadonlyMap<string, Entity>
  readonly #rowsOf: (kind: string) => readonly Row[]
  readonly #indexes = new Map<string, ReadonlyMap<Json | undefined, Row>>()
  readonly #fallback: RowLabels | undefined

  /**
   * @param rowsOf  called once per kind; later changes to its rows are not seen
   * @param fallback  the fallback for rows that `rowsOf` lacks
   */
  constructor(
    entities: ReadonlyMap<string, Entity>,
    rowsOf: (kind: string) => readonly Row[],
    fallback?: RowLabels,
  ) {
    this.#fallback = fallback
    this.#entities = entities
    this.#rowsOf = rowsOf
  }

  of(kind: string, row: Row): string {
    return labelOf(this.#entry(kind, row))
  }

  find(kind: string, id: Json | undefined): Row | undefined {
    return id ? (this.#index(kind).get(id) ?? this.#fallback?.find(kind, id)) : undefined
  }

  nameOf(kind: string, id: string): string | undefined {
    const { key = 'name', secrets } = this.#entities.get(kind) as Entity
    if (secrets?.includes(key)) return undefined
    return (this.find(kind, id)?.[key] ?? undefined) as string | undefined
  }

  #entry(kind: string, row: Row): Labelled {
    const entity = this.#entities.get(kind) as Entity
    const references = foreignFields(entity).flatMap(([field, reference]) => {
      const other = this.find(reference, row[field])
      return other ? [[field, this.#entry(reference, other)] as const] : []
    })
    return { entity, fields: row, references: new Map(references) }
  }

  #index(kind: string): ReadonlyMap<Json | undefined, Row> {
    const known = this.#indexes.get(kind)
    if (known) return known
    const index = new Map(this.#rowsOf(kind).map((row) => [row.id, row] as const))
    this.#indexes.set(kind, index)
    return index
  }
}
