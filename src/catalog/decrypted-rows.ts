// Keeps rows with an undecryptable value away from caches and plugins. A plugin would use the ciphertext as
// the secret, and anyone with a database dump has that ciphertext.
import { RowUnopened } from '../base/errors.ts'
import type { Row } from '../base/json.ts'
import type { Keyring } from '../base/keyring.ts'
import { findSealed, whyUndecryptable } from '../base/sealed-row.ts'

/** @throws {RowUnopened} */
export function requireDecrypted(keyring: Keyring, table: string, rows: readonly (Row | null)[]): void {
  if (keyring.isEmpty) return
  for (const row of rows) {
    const sealed = row && findSealed(row)
    if (sealed) throw new RowUnopened(table, String(row.id), sealed.column, whyUndecryptable(keyring, sealed))
  }
}

/** @throws {RowUnopened} */
export function checkedDecrypted<Found extends Row | null>(
  keyring: Keyring,
  table: string,
  row: Found,
): Found {
  requireDecrypted(keyring, table, [row])
  return row
}
