// Tracks the stored rows in which this process found a secret that it could not decrypt. Reads record them
// here, and features/keyring/keyring-problems.ts reports them until they are fixed or deleted.
import type { Row } from './json.ts'

/**
 * The status shows no more problems than this. Further rows are recorded when they are read after these have
 * been resolved.
 */
const rowsMax = 100

export interface UndecryptableRow {
  readonly table: string
  /** May contain only the id and the sealed column. */
  readonly row: Row
}

export class UndecryptableRows {
  /** Called when a row is recorded for the first time. */
  onNoted: () => void = () => {}
  readonly #rows = new Map<string, UndecryptableRow>()

  get all(): readonly UndecryptableRow[] {
    return [...this.#rows.values()]
  }

  note(table: string, row: Row): void {
    const key = `${table} ${row.id}`
    if (row.id === undefined || this.#rows.has(key) || this.#rows.size >= rowsMax) return
    this.#rows.set(key, { table, row })
    this.onNoted()
  }

  forget({ table, row }: UndecryptableRow): void {
    this.#rows.delete(`${table} ${row.id}`)
  }
}
