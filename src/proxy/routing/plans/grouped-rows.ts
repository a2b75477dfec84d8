// A table of rows, indexed by id and also grouped by a key that `groupOf` derives from each row.
import type { Row } from '../../../base/json.ts'
import { ShardedMap } from '../router/sharded-map.ts'

export class GroupedRows<StoredRow extends Row = Row> {
  readonly #groupOf: (row: StoredRow) => string
  readonly #rows: ShardedMap<string, StoredRow>
  /** A list is replaced when it changes. */
  readonly #lists: ShardedMap<string, readonly StoredRow[]>

  constructor(groupOf: (row: StoredRow) => string, mapMax: number) {
    this.#groupOf = groupOf
    this.#rows = new ShardedMap(mapMax)
    this.#lists = new ShardedMap(mapMax)
  }

  get size(): number {
    return this.#rows.size
  }

  get(id: string): StoredRow | undefined {
    return this.#rows.get(id)
  }

  all(): Iterable<StoredRow> {
    return this.#rows.values()
  }

  list(group: string): readonly StoredRow[] {
    return this.#lists.get(group) ?? noRows
  }

  insert(row: StoredRow): void {
    this.remove(row.id as string)
    this.#rows.set(row.id as string, row)
    const group = this.#groupOf(row)
    this.#lists.set(group, [...this.list(group), row])
  }

  remove(id: string): void {
    const row = this.#rows.get(id)
    if (!row) return
    this.#rows.delete(id)
    const group = this.#groupOf(row)
    const remaining = this.list(group).filter((other) => other !== row)
    if (remaining.length > 0) this.#lists.set(group, remaining)
    else this.#lists.delete(group)
  }
}

const noRows: readonly never[] = []
