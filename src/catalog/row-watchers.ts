// Notifies listeners in a worker about the changed rows of tables, for Lua's `crud` events.
import type { Table } from '../model/tables/define.ts'
import type { CacheOperation } from './apply.ts'
import type { RowListener } from './catalog.ts'
import type { Changes } from './change-broadcaster.ts'

export class RowWatchers {
  readonly #watches = new Set<{ readonly table: Table; readonly listener: RowListener }>()

  add(table: Table, listener: RowListener): () => void {
    const watch = { table, listener }
    this.#watches.add(watch)
    return () => this.#watches.delete(watch)
  }

  /**
   * The agent (the main thread) sends no rows for a very large change, or before it has received the watch
   * request.
   */
  onChanges({ operations, rows = [] }: Changes): void {
    for (const { table, listener } of this.#watches) {
      const tableChanges = rows.filter(({ entity }) => entity === table.name)
      if (tableChanges.length > 0) listener(tableChanges)
      else if (operations.some((operation) => concerns(keyOf(operation), table))) listener(undefined)
    }
  }

  onRepaired(key: string): void {
    for (const { table, listener } of this.#watches) if (concerns(key, table)) listener(undefined)
  }

  onUnknownChanges(): void {
    for (const { listener } of this.#watches) listener(undefined)
  }
}

function keyOf(operation: CacheOperation): string {
  return 'key' in operation ? operation.key : operation.prefix
}

function concerns(key: string, { lookups }: Table): boolean {
  return lookups.some(({ prefix }) => key.startsWith(`${prefix}:`))
}
