// Keeps rows with a value that could not be opened away from caches and plugins. A plugin would take the
// sealed text for the secret, and everybody with a dump knows that text.
import { RowUnopened } from '../base/errors.ts'
import type { Row } from '../base/json.ts'
import type { Keyring } from '../base/keyring.ts'
import { findSealed, whyUndecryptable } from '../base/sealed-row.ts'

/** @throws {RowUnopened} */
export function requireOpened(keyring: Keyring, table: string, rows: readonly (Row | null)[]): void {
  if (keyring.isEmpty) return
  for (const row of rows) {
    const sealed = row && findSealed(row)
    if (sealed) throw new RowUnopened(table, String(row.id), sealed.column, whyUndecryptable(keyring, sealed))
  }
}

/** @throws {RowUnopened} */
export function opened<Found extends Row | null>(keyring: Keyring, table: string, row: Found): Found {
  requireOpened(keyring, table, [row])
  return row
}
