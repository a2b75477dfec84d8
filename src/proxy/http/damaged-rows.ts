// Finds values that the keyring could not decrypt. The tables in memory keep such a row, so that its requests
// still match it and are rejected.
import type { Row } from '../../base/json.ts'
import { isSealed, undecryptableReason } from '../../base/sealed-row.ts'
import { RowUnusable } from './errors.ts'

export function findDamaged(
  kind: ConstructorParameters<typeof RowUnusable>[0],
  row: Row,
  ...columns: readonly string[]
): RowUnusable | undefined {
  const column = columns.find((name) => isSealed(row[name]))
  return column === undefined ? undefined : new RowUnusable(kind, row, `${column} ${undecryptableReason}`)
}

/** Checks a client certificate. Its `cert_alt` and `key_alt` are never presented, so they do not count. */
export function findDamagedCertificate(row: Row | null): RowUnusable | undefined {
  return row ? findDamaged('certificate', row, 'cert', 'key') : undefined
}
