// Rows by id, and in lists by what several of them have in common.
import type { Row } from '../../../base/json.ts'
import { ShardedMap } from '../router/sharded-map.ts'

export class GroupedRows {
  readonly #groupOf: (row: Row) => string
  readonly #rows: ShardedMap<string, Row>
  /** A list is replaced when it changes. */
  readonly #lists: ShardedMap<string, readonly Row[]>

  constructor(groupOf: (row: Row) => string, mapMax: number) {
    this.#groupOf = groupOf
    this.#rows = new ShardedMap(mapMax)
    this.#lists = new ShardedMap(mapMax)
  }

  get size(): number {
    return this.#rows.size
  }

  get(id: string): Row | undefined {
    return this.#rows.get(id)
  }

  all(): Iterable<Row> {
    return this.#rows.values()
  }

  list(group: string): readonly Row[] {
    return this.#lists.get(group) ?? none
  }

  insert(row: Row): void {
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
    const left = this.list(group).filter((other) => other !== row)
    if (left.length > 0) this.#lists.set(group, left)
    else this.#lists.delete(group)
  }
}

const none: readonly Row[] = []
