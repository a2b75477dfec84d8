// Compares the entries of files with the stored rows. The result lists the writes that make the datastore
// match the files, and the conflicts that prevent them. Planning writes nothing.

import { blankObject, isObject, type Json, type Row } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import type { Random } from '../../../base/random.ts'
import { isSealed } from '../../../base/sealed-row.ts'
import type { Entity, Field, Fields } from '../../../model/schema.ts'
import { configuredKinds, hasAllTags, hasExpired, isIssuedRow, tableOf } from '../../../model/stored.ts'
import {
  describeExternalReference,
  type Entry,
  foreignFields,
  labelOf,
  randomFields,
  withoutRandomValues,
} from '../entry.ts'
import { differingFields, fieldsOf } from './comparison.ts'
import { expiryOf } from './expiries.ts'
import { keyOf, Matching, type StoredRows, uniqueKeys } from './matching.ts'
import { findUnservedPlugins } from './protocols.ts'
import { RowLabels } from './row-labels.ts'

/**
 * Selects the rows that the files manage. A managed row is deleted if the files lack it; an empty scope
 * deletes nothing.
 */
export interface Scope {
  /** Manages all rows, except rows that a plugin has issued. */
  readonly prune?: boolean | undefined
  /** Manages the rows that have all these tags, and adds the tags to every entry. Overrides `prune`. */
  readonly tags?: readonly string[] | undefined
  /**
   * Manages only the rows that the files created earlier, as in `Plan.created`. Overrides `prune` and `tags`.
   */
  readonly created?: readonly string[] | undefined
}

export interface PlanOptions {
  readonly entities: ReadonlyMap<string, Entity>
  readonly entries: readonly Entry[]
  readonly stored: StoredRows
  readonly scope: Scope
  readonly nowMs: number
  readonly random: Random
}

export interface Change {
  readonly action: 'create' | 'update' | 'delete'
  readonly kind: string
  /** The row's label, such as `plugin cors on route refunds`. */
  readonly label: string
  /** The row as it is stored now. If `after` has another id, the row is replaced. */
  readonly before?: Row
  readonly after?: Row
  /** The columns that an update changes. */
  readonly fields: readonly string[]
  /** The entry that declares the row, if the files have one. */
  readonly entry?: Entry
}

/** A reason why the files cannot be applied to the stored rows. */
export interface Conflict {
  /** Undefined if the conflict concerns a stored row that the files do not declare. */
  readonly entry?: Entry
  readonly field?: string
  readonly message: string
}

export interface Plan {
  /** The kinds that files can declare, with referenced kinds first. */
  readonly kinds: readonly string[]
  readonly changes: readonly Change[]
  /** Rows that change only because a row that they refer to gets another id. */
  readonly followers: readonly Change[]
  /** The number of entries that already equal their stored rows. */
  readonly kept: number
  readonly conflicts: readonly Conflict[]
  /** The entries that are new or that the files created earlier, each as `services <id>`. */
  readonly created: readonly string[]
  /** Returns the name of a referenced row, or its id if it has no name that can be shown. */
  readonly nameOf: (kind: string, id: string) => string
  /** Returns the rows of a kind as they will be after the apply. */
  readonly rowsOf: (kind: string) => readonly FinalRow[]
}

/** Returns all writes of a plan, including its followers, with referenced kinds first. */
export function writesOf({ kinds, changes, followers }: Plan): readonly Change[] {
  const byKind = Map.groupBy([...changes, ...followers], ({ kind }) => kind)
  return kinds.flatMap((kind) => byKind.get(kind) ?? [])
}

export interface FinalRow {
  readonly row: Row
  readonly entry?: Entry
}

export function planChanges(options: PlanOptions): Plan {
  return new Planner(options).plan()
}

class Planner {
  readonly #options: PlanOptions
  readonly #matching: Matching
  readonly #before: RowLabels
  readonly #after: RowLabels
  /** The rows as they will be after the apply, by kind. */
  readonly #final = new Map<string, readonly FinalRow[]>()
  readonly #changes: Change[] = []
  readonly #followers: Change[] = []
  readonly #deletions: Change[] = []
  readonly #conflicts: Conflict[] = []
  readonly #createdBefore: ReadonlySet<string>
  readonly #created: string[] = []
  #kept = 0

  constructor(options: PlanOptions) {
    const { entities, entries, stored, scope } = options
    this.#options = options
    this.#createdBefore = new Set(scope.created)
    this.#matching = new Matching(entities, entries, stored)
    this.#before = new RowLabels(entities, (kind) => stored.get(kind) ?? [])
    this.#after = new RowLabels(entities, (kind) => (this.#final.get(kind) ?? []).map(({ row }) => row))
  }

  plan(): Plan {
    const kinds = configuredKinds(this.#options.entities)
    const byKind = Map.groupBy(this.#options.entries, ({ entity }) => entity.name)
    for (const kind of kinds) this.#planKind(kind, byKind.get(kind) ?? [])
    for (const kind of kinds) this.#findDuplicateValues(kind)
    this.#findDanglingReferences()
    const [plugins = [], routes = []] = ['plugins', 'routes'].map((kind) => this.#final.get(kind))
    this.#conflicts.push(...findUnservedPlugins(plugins, routes))
    return {
      kinds,
      changes: [...this.#changes, ...this.#deletions],
      followers: this.#followers,
      kept: this.#kept,
      conflicts: this.#conflicts,
      created: this.#created,
      nameOf: (kind, id) => this.#after.nameOf(kind, id) ?? this.#before.nameOf(kind, id) ?? id,
      rowsOf: (kind) => this.#final.get(kind) ?? [],
    }
  }

  #planKind(kind: string, entries: readonly Entry[]): void {
    const declared = entries.map((entry) => ({ entry, row: this.#rowOf(entry) }))
    const matched = new Set(entries.map((entry) => this.#matching.of(entry).stored))
    const others = (this.#options.stored.get(kind) ?? []).filter((row) => !matched.has(row))
    const consumersWithList = this.#consumersThatList(kind)
    const { deleted = [], kept = [] } = Object.groupBy(others, (row) =>
      this.#isManaged(kind, row) || (!row.tags && consumersWithList.has(row.consumer)) ? 'deleted' : 'kept',
    )
    const keptWithNewIds = kept.map((row) => this.#withUpdatedReferences(kind, row))
    // Rows outside the file come first, so that a conflict is reported for the entry.
    this.#final.set(kind, [...keptWithNewIds.map((row) => ({ row })), ...declared])

    for (const { entry, row } of declared) this.#planEntry(entry, row)
    for (const [at, before] of kept.entries()) {
      const after = keptWithNewIds[at] as Row
      if (after !== before) this.#followers.push(this.#update(kind, before, after))
    }
    for (const before of deleted) {
      const label = this.#before.of(kind, before)
      this.#deletions.push({ action: 'delete', kind, label, before, fields: [] })
    }
  }

  #planEntry(entry: Entry, after: Row): void {
    const kind = entry.entity.name
    const { stored: before, id } = this.#matching.of(entry)
    if (!before || this.#createdBefore.has(`${kind} ${before.id}`)) this.#created.push(`${kind} ${id}`)
    if (!before) {
      const label = this.#after.of(kind, withoutRandomValues(entry, after))
      this.#changes.push({ action: 'create', kind, label, after, fields: [], entry })
      return
    }
    this.#checkOwner(entry, before)
    // References are first moved to their new ids, so a parent's new id is not reported as a change of this
    // row.
    const keptWithNewIds = this.#withUpdatedReferences(kind, before)
    const fields = differingFields(this.#entity(kind), keptWithNewIds, after)
    if (fields.length > 0) this.#changes.push({ ...this.#update(kind, before, after, fields), entry })
    else {
      this.#kept++
      if (keptWithNewIds !== before) this.#followers.push(this.#update(kind, before, keptWithNewIds))
    }
  }

  #update(
    kind: string,
    before: Row,
    after: Row,
    fields = differingFields(this.#entity(kind), before, after),
  ): Change {
    const updated_at = Math.max(Math.floor(this.#options.nowMs / 1000), Number(before.updated_at ?? 0))
    const row = 'updated_at' in after ? { ...after, updated_at } : after
    return { action: 'update', kind, label: this.#before.of(kind, before), before, after: row, fields }
  }

  /**
   * Builds the row that Postgres will store for an entry. Generated values are reused from the stored row.
   */
  #rowOf(entry: Entry): Row {
    const { entity, fields } = entry
    const { stored, id } = this.#matching.of(entry)
    const now = Math.floor(this.#options.nowMs / 1000)
    const row = { ...blankRow(entity) }
    const { random } = this.#options
    const generate = () => random.hex(16)
    for (const column in row) row[column] = fields[column] ?? null
    for (const [column] of foreignFields(entity)) row[column] = this.#reference(entry, column)
    for (const column of randomFields(entity)) {
      const { generate: make = generate } = entity.fields[column] as Field
      if (column in row) row[column] ??= stored?.[column] ?? make(fields, random)
    }
    for (const [column, inner] of generatingRecords(fieldsOf(entity, fields)))
      row[column] = withGenerated(inner, row[column] ?? null, stored?.[column] ?? null, generate)
    row.id = id
    row.created_at = fields.created_at ?? stored?.created_at ?? now
    if ('updated_at' in row) row.updated_at = stored?.updated_at ?? now
    if ('expires_at' in row)
      row.expires_at = expiryOf(entry, this.#matching.sameCredential(entry), this.#options.nowMs)
    row.tags = this.#tagsOf(fields)
    return row
  }

  #tagsOf({ tags }: Row): Json {
    const { tags: added } = this.#options.scope
    const own = (tags ?? []) as readonly string[]
    return added?.length ? [...new Set([...own, ...added])] : (tags ?? null)
  }

  #reference(entry: Entry, field: string): string | null {
    const other = entry.references.get(field)
    if (other === undefined) return null
    const id = this.#matching.referenceOf(entry, field)
    if (id === undefined) {
      const name = 'entity' in other ? labelOf(other) : describeExternalReference(other)
      this.#conflicts.push({ entry, field, message: `${name} does not exist in the file or on the gateway` })
    }
    return id ?? null
  }

  /**
   * Points a row's references at the new ids of their targets. Returns `row` itself if no target's id
   * changes.
   */
  #withUpdatedReferences(kind: string, row: Row): Row {
    if (!this.#matching.hasMovedIds) return row
    const moved = referencesOf(this.#entity(kind)).flatMap(([name, other]) => {
      const ids = idsIn(row[name])
      const final = ids.map((id) => this.#matching.finalId(other, id))
      if (final.every((id, at) => id === ids[at])) return []
      return [[name, Array.isArray(row[name]) ? final : (final[0] as string)] as const]
    })
    return moved.length === 0 ? row : { ...row, ...Object.fromEntries(moved) }
  }

  #isManaged(kind: string, row: Row): boolean {
    const { prune, tags, created } = this.#options.scope
    if (created) return this.#createdBefore.has(`${kind} ${row.id}`)
    return tags?.length ? hasAllTags(row, tags) : prune === true && !isIssuedRow(this.#entity(kind), row)
  }

  /**
   * Returns the stored ids of the consumers that have a `groups` list in a tagged file. decK and Kong's API
   * cannot tag a membership, so going by tags alone, a consumer would keep its previous group.
   */
  #consumersThatList(kind: string): ReadonlySet<Json | undefined> {
    const { entries, scope } = this.#options
    const list = this.#entity(kind).links?.consumer?.list
    if (!list || !scope.tags?.length || scope.created) return new Set()
    const consumersWithList = entries.filter(
      ({ entity, source }) => entity.name === 'consumers' && isObject(source.value) && list in source.value,
    )
    return new Set(consumersWithList.map((entry) => this.#matching.of(entry).stored?.id))
  }

  /**
   * Reports a conflict for a row that has other tags, since it may belong to another team. An untagged row
   * may be adopted.
   */
  #checkOwner(entry: Entry, row: Row): void {
    const { tags } = this.#options.scope
    const own = (row.tags ?? []) as readonly string[]
    if (!tags?.length || own.length === 0 || hasAllTags(row, tags)) return
    const message = `it exists on the gateway with different tags: ${own.join(', ')}`
    this.#conflicts.push({ entry, field: 'tags', message })
  }

  #findDuplicateValues(kind: string): void {
    const entity = this.#entity(kind)
    for (const fields of [['id'], ...uniqueKeys(entity)]) {
      const owners = new Map<string, FinalRow>()
      for (const final of this.#final.get(kind) ?? []) {
        const key = keyOf(fields.map((field) => final.row[field]))
        if (key === undefined) continue
        const owner = owners.get(key)
        owners.set(key, final)
        if (owner) this.#conflicts.push(this.#duplicateConflict(kind, fields, owner, final))
      }
    }
  }

  #duplicateConflict(
    kind: string,
    fields: readonly string[],
    owner: FinalRow,
    { entry }: FinalRow,
  ): Conflict {
    const label = this.#after.of(kind, owner.row)
    const where = owner.entry
      ? 'it appears twice in the file'
      : 'it already exists on the gateway, but is not managed by the file'
    const field = fields.length === 1 ? fields[0] : undefined
    const message = field && field !== 'name' ? `${label} has the same ${field}` : where
    return { ...(entry && { entry }), ...(field && { field }), message }
  }

  /**
   * Reports remaining rows that refer to a deleted row. Postgres would either delete them too or reject the
   * deletion.
   */
  #findDanglingReferences(): void {
    const deleted = new Map(this.#deletions.map((change) => [`${change.kind} ${change.before?.id}`, change]))
    if (deleted.size === 0) return
    for (const [kind, rows] of this.#final) {
      const references = referencesOf(this.#entity(kind))
      for (const { row, entry } of rows) {
        if (!entry && hasExpired(row, this.#options.nowMs)) continue
        for (const [field, other] of references) {
          const lost = idsIn(row[field])
            .map((id) => deleted.get(`${other} ${id}`))
            .find((change) => change !== undefined)
          if (!lost) continue
          const message = entry
            ? `${lost.label} would be deleted because it is not in the file`
            : `${this.#after.of(kind, row)} depends on ${lost.label}, which would be deleted`
          this.#conflicts.push({ ...(entry && { entry }), field, message })
        }
      }
    }
  }

  #entity(kind: string): Entity {
    return this.#options.entities.get(kind) as Entity
  }
}

/**
 * Returns the fields that refer to other entities. A field with a list of ids has the name of the entity it
 * refers to.
 */
export function referencesOf({ fields }: Entity): readonly (readonly [field: string, other: string])[] {
  return Object.entries(fields).flatMap(([name, { reference, elements }]) => {
    const other = reference ?? (elements?.uuid ? name : undefined)
    return other === undefined ? [] : [[name, other] as const]
  })
}

export function idsIn(value: Json | undefined): readonly string[] {
  return [value ?? []].flat() as readonly string[]
}

export const blankRow = memoize((entity: Entity) => blankObject(Object.keys(tableOf(entity).fields)))

/** Returns the records that have generated values at some depth, each with its fields. */
const generatingRecords = memoize((fields: Fields): readonly (readonly [name: string, fields: Fields])[] =>
  Object.entries(fields).flatMap(([name, { fields: inner = {} }]) =>
    Object.values(inner).some(({ auto }) => auto) || generatingRecords(inner).length > 0
      ? [[name, inner] as const]
      : [],
  ),
)

/**
 * Fills in generated values inside a record, such as a plugin's secret. Stored values are kept, or each apply
 * would change them.
 */
function withGenerated(fields: Fields, record: Json, stored: Json, generate: () => string): Json {
  if (!isObject(record)) return record
  // A mask must not become a secret.
  const before = isObject(stored) && !isSealed(stored) ? stored : {}
  const completed: Record<string, Json> = { ...record }
  for (const name in fields) {
    const { auto, fields: inner } = fields[name] as Field
    const value = record[name]
    if (value === undefined && auto) completed[name] = before[name] ?? generate()
    else if (value !== undefined && inner)
      completed[name] = withGenerated(inner, value, before[name] ?? null, generate)
  }
  return completed
}
