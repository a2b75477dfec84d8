// Rows by id, and in lists by what several of them have in common.
import type { Row } from '../../../base/json.ts'
import { ShardedMap } from '../router/sharded-map.ts'

export class GroupedRows<Kept extends Row = Row> {
  readonly #groupOf: (row: Kept) => string
  readonly #rows: ShardedMap<string, Kept>
  /** A list is replaced when it changes. */
  readonly #lists: ShardedMap<string, readonly Kept[]>

  constructor(groupOf: (row: Kept) => string, mapMax: number) {
    this.#groupOf = groupOf
    this.#rows = new ShardedMap(mapMax)
    this.#lists = new ShardedMap(mapMax)
  }

  get size(): number {
    return this.#rows.size
  }

  get(id: string): Kept | undefined {
    return this.#rows.get(id)
  }

  all(): Iterable<Kept> {
    return this.#rows.values()
  }

  list(group: string): readonly Kept[] {
    return this.#lists.get(group) ?? none
  }

  insert(row: Kept): void {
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

const none: readonly never[] = []
