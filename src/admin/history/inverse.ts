// Computes the inverse of some logged changes by comparing their events with the stored rows: the writes that
// revert the changes, and the rows that block this. Does no I/O.
import type { Row } from '../../base/json.ts'
import type { RowChange } from '../../event-log/event.ts'
import type { Entity } from '../../model/schema.ts'
import { configuredKinds, tableOf } from '../../model/stored.ts'
import { differingFields } from '../declarative/planning/comparison.ts'
import { keyOf, type StoredRows, uniqueKeys } from '../declarative/planning/matching.ts'
import { blankRow, type Change, idsIn, referencesOf } from '../declarative/planning/plan.ts'
import { RowLabels } from '../declarative/planning/row-labels.ts'

export interface InverseOptions {
  readonly entities: ReadonlyMap<string, Entity>
  /** In the order of the log. Events of tables that are not part of the configuration are ignored. */
  readonly events: readonly RowChange[]
  readonly stored: StoredRows
  readonly nowMs: number
}

/** A row that blocks the undo because of a later change. */
export interface UndoBlocker {
  readonly entity: Entity
  readonly id: string
  /** Undefined if neither the stored rows nor the events have the row. */
  readonly label?: string
  /** Why the row blocks the undo. Undefined if it is a row that the undo itself would write. */
  readonly reason?: string
}

export interface Inverse {
  /** Rows that others refer to come first. */
  readonly changes: readonly Change[]
  /** Rows that are already as they were before the events. */
  readonly kept: number
  readonly blockers: readonly UndoBlocker[]
  /** The rows that the gateway has after the undo. */
  readonly final: StoredRows
  /** Labels for both the stored rows and the rows in the events. */
  readonly labels: RowLabels
}

/**
 * The versions of a row before the first event (`original`) and after the last one (`latest`). A version is
 * undefined if the row did not exist.
 */
interface RowVersions {
  readonly original: Row | undefined
  readonly latest: Row | undefined
  /** True if another change has written the row between two of the events. The undo would revert that too. */
  readonly isInterrupted: boolean
}

type RowsById = Map<string, Row>

export function invert(options: InverseOptions): Inverse {
  return new Inverter(options).invert()
}

class Inverter {
  readonly #options: InverseOptions
  readonly #eventsByTable: ReadonlyMap<string, readonly RowChange[]>
  readonly #labels: RowLabels
  /** By kind. */
  readonly #final = new Map<string, RowsById>()
  readonly #changes: Change[] = []
  readonly #blockers: UndoBlocker[] = []
  #kept = 0

  constructor(options: InverseOptions) {
    const { entities, events, stored } = options
    this.#options = options
    this.#eventsByTable = Map.groupBy(events, ({ entity }) => entity)
    this.#labels = new RowLabels(entities, (kind) => [
      ...this.#eventsOf(kind).map((event) => (event.old ?? event.new) as Row),
      ...(stored.get(kind) ?? []),
    ])
  }

  invert(): Inverse {
    const kinds = configuredKinds(this.#options.entities)
    for (const kind of kinds) this.#invertKind(kind)
    // Run these checks only if nothing is blocked yet, since a row that cannot be written would make related
    // rows look wrong too.
    if (this.#blockers.length === 0) {
      for (const kind of kinds) this.#findUniqueConflicts(kind)
      this.#findBrokenReferences()
    }
    return {
      changes: this.#changes,
      kept: this.#kept,
      blockers: this.#blockers,
      final: new Map([...this.#final].map(([kind, rows]) => [kind, [...rows.values()]])),
      labels: this.#labels,
    }
  }

  /** Rows are compared by their values, so that changes of one row can be undone one after the other. */
  #invertKind(kind: string): void {
    const entity = this.#entity(kind)
    const rows: RowsById = new Map(this.#options.stored.get(kind)?.map((row) => [row.id as string, row]))
    this.#final.set(kind, rows)
    for (const [id, { original, latest, isInterrupted }] of versionsOf(entity, this.#eventsOf(kind))) {
      if (isSameRow(entity, original, latest)) continue
      const current = rows.get(id)
      if (isSameRow(entity, current, original)) this.#kept++
      else if (isInterrupted || !isSameRow(entity, current, latest))
        this.#block(kind, (current ?? latest ?? original) as Row)
      else {
        this.#changes.push(this.#change(kind, current, original))
        if (original) rows.set(id, original)
        else rows.delete(id)
      }
    }
  }

  #change(kind: string, before: Row | undefined, original: Row | undefined): Change {
    const label = this.#labels.of(kind, (before ?? original) as Row)
    if (!before) return { action: 'create', kind, label, after: original as Row, fields: [] }
    if (!original) return { action: 'delete', kind, label, before, fields: [] }
    const updated_at = Math.max(Math.floor(this.#options.nowMs / 1000), Number(before.updated_at ?? 0))
    const after = 'updated_at' in original ? { ...original, updated_at } : original
    const fields = differingFields(this.#entity(kind), before, after)
    return { action: 'update', kind, label, before, after, fields }
  }

  #findUniqueConflicts(kind: string): void {
    const written = this.#changes.filter((change) => change.kind === kind && change.after)
    if (written.length === 0) return
    for (const fields of uniqueKeys(this.#entity(kind))) {
      const keyIn = (row: Row | undefined) => keyOf(fields.map((field) => row?.[field]))
      const needed = new Map(written.map((change) => [keyIn(change.after), change]))
      needed.delete(undefined)
      for (const row of this.#final.get(kind)?.values() ?? []) {
        const change = needed.get(keyIn(row))
        if (!change || change.after?.id === row.id) continue
        const what = fields.length === 1 ? `has the ${fields[0]}` : 'takes the place'
        this.#block(kind, row, `it ${what} of the previous ${this.#labels.of(kind, change.after as Row)}`)
      }
    }
  }

  /**
   * Finds references that the undo would break. Postgres would reject some of them, but it would silently
   * delete newer plugins and credentials along with their owner.
   */
  #findBrokenReferences(): void {
    const deletions = this.#changes.filter(({ after }) => !after)
    const deleted = new Map(deletions.map(({ kind, before, label }) => [`${kind} ${before?.id}`, label]))
    const written = new Set(this.#changes.map(({ kind, after }) => `${kind} ${after?.id}`))
    for (const [kind, rows] of this.#final) {
      for (const [row, other, id] of this.#danglingReferences(kind, rows)) {
        const label = deleted.get(`${other} ${id}`)
        if (label) this.#block(kind, row, `it depends on ${label}, which the undo would delete`)
        else if (written.has(`${kind} ${row.id}`)) {
          const reason = `the previous ${this.#labels.of(kind, row)} depends on it`
          this.#blockers.push({ entity: this.#entity(other), id, reason })
        }
      }
    }
  }

  *#danglingReferences(kind: string, rows: RowsById): Iterable<readonly [Row, kind: string, id: string]> {
    for (const [field, other] of referencesOf(this.#entity(kind))) {
      const others = this.#final.get(other)
      if (!others) continue
      for (const row of rows.values())
        for (const id of idsIn(row[field])) if (!others.has(id)) yield [row, other, id]
    }
  }

  #block(kind: string, row: Row, reason?: string): void {
    const label = this.#labels.of(kind, row)
    this.#blockers.push({
      entity: this.#entity(kind),
      id: row.id as string,
      label,
      ...(reason && { reason }),
    })
  }

  #eventsOf(kind: string): readonly RowChange[] {
    return this.#eventsByTable.get(tableOf(this.#entity(kind)).name) ?? []
  }

  #entity(kind: string): Entity {
    return this.#options.entities.get(kind) as Entity
  }
}

/**
 * Returns the versions of each row, by id. A manual SQL statement can change a row's id, which counts as
 * deleting one row and creating another.
 */
function versionsOf(entity: Entity, events: readonly RowChange[]): ReadonlyMap<string, RowVersions> {
  // Columns that a later migration has added were unset.
  const blank = blankRow(entity)
  const versions = new Map<string, RowVersions>()
  for (const event of events) {
    for (const id of new Set([event.old?.id, event.new?.id].filter((id) => typeof id === 'string'))) {
      const [original, latest] = [event.old, event.new].map((row) =>
        row?.id === id ? { ...blank, ...row } : undefined,
      )
      const earlier = versions.get(id)
      const isInterrupted = earlier
        ? earlier.isInterrupted || !isSameRow(entity, earlier.latest, original)
        : false
      versions.set(id, { original, ...earlier, latest, isInterrupted })
    }
  }
  return versions
}

function isSameRow(entity: Entity, one: Row | undefined, other: Row | undefined): boolean {
  return one && other ? differingFields(entity, one, other).length === 0 : one === other
}
