// The stored rows in which this process has met a value that it could not open. Reads note them here, and
// features/keyring/keyring-problems.ts reports them until they are gone.
import type { Row } from './json.ts'

/** A status shows no more problems than this. Others are noted when they are read after these have gone. */
const rowsMax = 100

export interface UnopenedRow {
  readonly table: string
  /** It may lack other columns than its id and the sealed one. */
  readonly row: Row
}

export class UnopenedRows {
  /** Called for a row that was not known. */
  onNoted: () => void = () => {}
  readonly #rows = new Map<string, UnopenedRow>()

  get all(): readonly UnopenedRow[] {
    return [...this.#rows.values()]
  }

  note(table: string, row: Row): void {
    const key = `${table} ${row.id}`
    if (row.id === undefined || this.#rows.has(key) || this.#rows.size >= rowsMax) return
    this.#rows.set(key, { table, row })
    this.onNoted()
  }

  forget({ table, row }: UnopenedRow): void {
    this.#rows.delete(`${table} ${row.id}`)
  }
}
