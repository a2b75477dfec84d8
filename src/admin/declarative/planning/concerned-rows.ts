// Reads the rows that a job concerns, since a gateway can have millions of consumers.
//
// A consumer is read with all its credentials, or not at all. Every other kind is read whole, plugins
// included. So a job gets the result of a full read if it asks for each consumer that it can match, conflict
// with, cascade to, prune or name. Some of these show only in the stored rows, so the read repeats until the
// job asks for nothing new. The last read is one snapshot.

import type { Json, Row } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { isStorable } from '../../../base/text.ts'
import type { OwnerSearch, OwnerSelection, ValueMatch } from '../../../datastore/rows/store.ts'
import type { Entity } from '../../../model/schema.ts'
import { configuredKinds, hasAllTags, tableOf } from '../../../model/stored.ts'
import { isUuid } from '../../../model/tables/uuid.ts'
import { isCredential, ownerFieldOf } from '../entry.ts'
import { type StoredRows, uniqueKeys } from './matching.ts'
import { referencesOf, type Scope } from './plan.ts'

type Entities = ReadonlyMap<string, Entity>

interface Wanted {
  readonly kind: string
  readonly column: string
  readonly values: Set<Json>
  readonly match: ValueMatch
}

/** Returns the kinds that rows refer to, other than as their owner. */
export const referredKinds = memoize((entities: Entities): ReadonlySet<string> => {
  const references = configuredKinds(entities).flatMap((kind) => referencesOf(entities.get(kind) as Entity))
  return new Set(references.flatMap(([field, kind]) => (field === 'consumer' ? [] : kind)))
})

export class ConcernedRows {
  /** The kinds of which only some rows are read. */
  readonly partialKinds: readonly string[]
  readonly #entities: Entities
  readonly #tags: readonly string[]
  readonly #wanted = new Map<string, Wanted>()
  /** The rows of the last read, each as `<kind> <id>`. */
  #present: ReadonlySet<string> = new Set()
  #isOutdated = false

  /** @param scope  the rows that it manages are concerned */
  constructor(entities: Entities, { prune, tags = [], created }: Scope = {}) {
    const referred = referredKinds(entities)
    const isWhole = (prune && tags.length === 0 && !created) || referred.has('consumers')
    const isPartial = (kind: string) =>
      kind === 'consumers' || (isCredential(entities.get(kind) as Entity) && !referred.has(kind))
    this.partialKinds = isWhole ? [] : configuredKinds(entities).filter(isPartial)
    this.#entities = entities
    this.#tags = tags
    for (const [kind = '', id] of created?.map((row) => row.split(' ')) ?? []) this.add(kind, 'id', id)
  }

  /** True if a row is wanted that the last read may lack. */
  get isOutdated(): boolean {
    return this.#isOutdated
  }

  /** Undefined if all rows are concerned. */
  get selection(): OwnerSelection | undefined {
    if (this.partialKinds.length === 0) return undefined
    const searches = configuredKinds(this.#entities).flatMap((kind) => this.#searchesOf(kind))
    const owned = this.partialKinds.flatMap((kind) => this.#ownersOf(kind) ?? [])
    return { owned, searches }
  }

  /** Asks for the rows with this value. */
  add(kind: string, column: string, value: Json | undefined, match: ValueMatch = 'exact'): void {
    if (value === undefined || !this.partialKinds.includes(kind)) return
    const field = tableOf(this.#entity(kind)).fields[column]
    if (!field || (typeof value === 'string' && !(field.type === 'id' ? isUuid : isStorable)(value))) return
    const key = `${kind} ${column} ${match}`
    const wanted = this.#wanted.get(key) ?? { kind, column, values: new Set(), match }
    if (wanted.values.has(value)) return
    wanted.values.add(value)
    this.#wanted.set(key, wanted)
    if (column !== 'id' || !this.#present.has(`${kind} ${value}`)) this.#isOutdated = true
  }

  /** Asks for a row, for its owner, and for the rows that have one of its unique values. */
  addRow(entity: Entity, row: Row): void {
    this.add(entity.name, 'id', row.id ?? undefined)
    if (ownerFieldOf(entity)) this.add('consumers', 'id', row.consumer ?? undefined)
    for (const fields of uniqueKeys(entity)) {
      // Rows with equal keys have the same owner, or the same value in any one field.
      if (fields.includes('consumer')) continue
      const field = fields.find((name) => (row[name] ?? null) !== null)
      if (field) this.add(entity.name, field, row[field])
      else if (fields.length > 1) this.add(entity.name, fields[0] as string, null)
    }
  }

  /** Asks for the rows that refer to one which is deleted or gets another id. */
  addReferrers(kind: string, id: Json | undefined): void {
    for (const partial of this.partialKinds)
      for (const [field, other] of referencesOf(this.#entity(partial)))
        if (other === kind && field !== 'consumer') this.add(partial, field, id)
  }

  /** Takes note of a read with the current `selection`. */
  onRead(stored: StoredRows): void {
    const rowsOf = (kind: string) => (stored.get(kind) ?? []).map(({ id }) => `${kind} ${id}`)
    this.#present = new Set(this.partialKinds.flatMap(rowsOf))
    this.#isOutdated = false
  }

  /** Asks for the owners of the earlier images that the searches would have found at their time. */
  addOwnersOf(formerRows: StoredRows): void {
    for (const [kind, rows] of formerRows)
      for (const { owner, tags = [], among } of this.#searchesOf(kind)) {
        const values = new Set(among?.values)
        const found = rows.filter((row) =>
          among ? values.has(row[among.column] ?? null) : hasAllTags(row, tags),
        )
        for (const row of found) this.add('consumers', 'id', row[owner] ?? undefined)
      }
  }

  #searchesOf(kind: string): OwnerSearch[] {
    const owners = this.#ownersOf(kind)
    if (!owners) return []
    // The label of a plugin names its consumer.
    if (!this.partialKinds.includes(kind)) return [owners]
    const byValue = [...this.#wanted.values()].flatMap(({ kind: other, column, values, match }) =>
      other === kind ? { ...owners, among: { column, values: [...values], match } } : [],
    )
    return this.#tags.length > 0 ? [...byValue, { ...owners, tags: this.#tags }] : byValue
  }

  #ownersOf(kind: string): OwnerSearch | undefined {
    const owner = ownerFieldOf(this.#entity(kind))
    return owner === undefined ? undefined : { entity: tableOf(this.#entity(kind)), owner }
  }

  #entity(kind: string): Entity {
    return this.#entities.get(kind) as Entity
  }
}
