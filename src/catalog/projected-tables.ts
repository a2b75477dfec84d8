// The projected tables: those that a thread keeps preloaded in memory. Projections, such as the router, are
// built from them.
import type { Json, Row } from '../base/json.ts'
import { preloadFilter, type Table } from '../model/tables/define.ts'
import { idOf } from './apply.ts'
import { mapRow, type PackedRows, unpackRows } from './packed-rows.ts'
import { SharedValues } from './shared-values.ts'

/** Sets a row of a projected table, or deletes it if `row` is null. */
export interface Patch {
  /** The name of the table's entity. */
  readonly entity: string
  readonly id: string
  readonly row: Row | null
}

/** Whether the threads have this row of a projected table. */
export function isProjected(entity: Table, row: Row): boolean {
  return Object.keys(preloadFilter(entity)).every((column) => row[column] == null)
}

export class ProjectedTables {
  /** By the names of their entities. */
  readonly #tables = new Map<string, Map<string, Row>>()
  readonly #values = new SharedValues()
  readonly #share = (value: Json) => this.#values.share(value)

  /** Returns the rows by id. The map follows all changes. */
  rows(entity: string): ReadonlyMap<string, Row> {
    return this.#table(entity)
  }

  /** The number of all rows. */
  get size(): number {
    return this.#tables.values().reduce((sum, { size }) => sum + size, 0)
  }

  *[Symbol.iterator](): Generator<{ readonly entity: string; readonly rows: Iterable<Row> }> {
    for (const [entity, rows] of this.#tables) yield { entity, rows: rows.values() }
  }

  add(entity: string, rows: readonly Row[]): void {
    const table = this.#table(entity)
    for (const row of rows) table.set(idOf(row), row)
  }

  /**
   * Parses a chunk without inserting it. Its rows share equal values with these tables, which saves memory.
   */
  unpack(packed: PackedRows): Row[] {
    return unpackRows(packed, this.#share)
  }

  /** Returns the row before the patch and after it; null stands for none. */
  patch({ entity, id, row }: Patch): { readonly old: Row | null; readonly next: Row | null } {
    const table = this.#table(entity)
    const old = table.get(id) ?? null
    const next = row && mapRow(row, this.#share)
    if (next) table.set(id, next)
    else table.delete(id)
    return { old, next }
  }

  /** Returns the previous row, or null. */
  replace(entity: string, row: Row): Row | null {
    const table = this.#table(entity)
    const old = table.get(idOf(row)) ?? null
    table.set(idOf(row), row)
    return old
  }

  #table(entity: string): Map<string, Row> {
    const table = this.#tables.get(entity) ?? new Map<string, Row>()
    this.#tables.set(entity, table)
    return table
  }
}
