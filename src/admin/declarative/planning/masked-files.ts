// Masks secrets in plans and exports for a token that can only read. Both the files and the stored rows are
// masked before they are compared. Otherwise a plan would reveal whether a guessed secret is right.
import { isDeepStrictEqual } from 'node:util'
import type { Entity } from '../../../model/schema.ts'
import { maskRow } from '../../../model/secrets/masked-row.ts'
import type { Entry } from '../entry.ts'
import type { StoredRows } from './matching.ts'

export function maskStored(entities: ReadonlyMap<string, Entity>, stored: StoredRows): StoredRows {
  const masked = [...stored].map(([kind, rows]) => {
    const entity = entities.get(kind) as Entity
    return [kind, rows.map((row) => maskRow(entity, row))] as const
  })
  return new Map(masked)
}

/** Masks the entries in place, and returns how many of them had a secret. */
export function maskEntries(entries: readonly Entry[]): number {
  let count = 0
  for (const entry of entries) {
    const masked = maskRow(entry.entity, entry.fields)
    if (!isDeepStrictEqual(masked, entry.fields)) count++
    entry.fields = masked
  }
  return count
}
