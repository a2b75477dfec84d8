// Whole tables keep a row with a value that could not be opened, so that the requests which it concerns are
// found, and refused.
import type { Row } from '../../base/json.ts'
import { isSealed, unopened } from '../../base/sealed-row.ts'
import { RowUnusable } from './errors.ts'

export function findDamaged(
  kind: ConstructorParameters<typeof RowUnusable>[0],
  row: Row,
  ...columns: readonly string[]
): RowUnusable | undefined {
  const column = columns.find((name) => isSealed(row[name]))
  return column === undefined ? undefined : new RowUnusable(kind, row, `${column} ${unopened}`)
}

/** For a client certificate. It is used without its alternative. */
export function findDamagedCertificate(row: Row | null): RowUnusable | undefined {
  return row ? findDamaged('certificate', row, 'cert', 'key') : undefined
}
