// Tracks which rows a job (a plan, an undo or an export) needs, since a gateway can have millions of
// consumers.
//
// A consumer is read with all its credentials, or not at all. Every other entity type is read in full,
// plugins included. So a job gets the same result as from a full read if it requests each consumer that it
// can match, conflict with, cascade to, prune or mention. Some of these only become known from the stored
// rows, so the read repeats until the job requests nothing new. The last read is one consistent snapshot.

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

interface RowLookup {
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

export class RelevantRows {
  /** The kinds of which only some rows are read. */
  readonly partialKinds: readonly string[]
  readonly #entities: Entities
  readonly #tags: readonly string[]
  readonly #lookups = new Map<string, RowLookup>()
  /** The rows of the last read, each as `<kind> <id>`. */
  #lastReadRows: ReadonlySet<string> = new Set()
  #isStale = false

  /** @param scope  every row that this scope manages is selected */
  constructor(entities: Entities, { prune, tags = [], created }: Scope = {}) {
    const referred = referredKinds(entities)
    const needsAllRows = (prune && tags.length === 0 && !created) || referred.has('consumers')
    const isPartial = (kind: string) =>
      kind === 'consumers' || (isCredential(entities.get(kind) as Entity) && !referred.has(kind))
    this.partialKinds = needsAllRows ? [] : configuredKinds(entities).filter(isPartial)
    this.#entities = entities
    this.#tags = tags
    for (const [kind = '', id] of created?.map((row) => row.split(' ')) ?? []) this.add(kind, 'id', id)
  }

  /** True if a row has been requested that the last read may lack. */
  get isStale(): boolean {
    return this.#isStale
  }

  /** Undefined if all rows are needed. */
  get selection(): OwnerSelection | undefined {
    if (this.partialKinds.length === 0) return undefined
    const searches = configuredKinds(this.#entities).flatMap((kind) => this.#searchesOf(kind))
    const owned = this.partialKinds.flatMap((kind) => this.#ownersOf(kind) ?? [])
    return { owned, searches }
  }

  /** Requests the rows with this value. */
  add(kind: string, column: string, value: Json | undefined, match: ValueMatch = 'exact'): void {
    if (value === undefined || !this.partialKinds.includes(kind)) return
    const field = tableOf(this.#entity(kind)).fields[column]
    if (!field || (typeof value === 'string' && !(field.type === 'id' ? isUuid : isStorable)(value))) return
    const key = `${kind} ${column} ${match}`
    const lookup = this.#lookups.get(key) ?? { kind, column, values: new Set(), match }
    if (lookup.values.has(value)) return
    lookup.values.add(value)
    this.#lookups.set(key, lookup)
    if (column !== 'id' || !this.#lastReadRows.has(`${kind} ${value}`)) this.#isStale = true
  }

  /** Requests a row, its owner, and the rows that share one of its unique values. */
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

  /** Requests the rows that refer to a row that is being deleted or getting a new id. */
  addReferrers(kind: string, id: Json | undefined): void {
    for (const partial of this.partialKinds)
      for (const [field, other] of referencesOf(this.#entity(partial)))
        if (other === kind && field !== 'consumer') this.add(partial, field, id)
  }

  /** Records the result of a read with the current `selection`. */
  onRead(stored: StoredRows): void {
    const rowsOf = (kind: string) => (stored.get(kind) ?? []).map(({ id }) => `${kind} ${id}`)
    this.#lastReadRows = new Set(this.partialKinds.flatMap(rowsOf))
    this.#isStale = false
  }

  /**
   * Requests the consumers that own the earlier row versions which the searches would have matched at that
   * time.
   */
  addOwnersOf(previousRows: StoredRows): void {
    for (const [kind, rows] of previousRows)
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
    // The label of a plugin includes its consumer's name.
    if (!this.partialKinds.includes(kind)) return [owners]
    const byValue = [...this.#lookups.values()].flatMap(({ kind: other, column, values, match }) =>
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
