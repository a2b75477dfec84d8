// Protects newer data from a write that is retried after a stalled commit. Such a write has released its
// locks. If it has waited long, its client may have given up and written the same row again, and the retry
// must not undo that newer write.
import { isDeepStrictEqual } from 'node:util'
import { DatastoreError } from '../postgres/errors.ts'
import type { RowWrite, StoreTransaction, WriteCall, WrittenRow } from './store.ts'

/** A commit that takes this long has stalled. A lower value would cause 503s under ordinary load. */
export const stalledMs = 500

/**
 * Returns the call for such a retry. It reports its own errors as usual, but writes only if the row is still
 * as the first attempt read it.
 * @param attempt  the first attempt; undefined if its row is unknown
 */
export function asLateWrite([actor, work, options]: WriteCall, attempt?: RowWrite): WriteCall {
  let isCurrent = false
  const checkedWork = async (rows: StoreTransaction) => {
    isCurrent = await isUnchanged(rows, attempt)
    return work(rows)
  }
  const beforeCommit = (written: readonly WrittenRow[]) => {
    options?.beforeCommit?.(written)
    if (written.length > 0 && !isCurrent)
      throw new DatastoreError('the write was delayed and could have overwritten a newer one')
  }
  return [actor, checkedWork, { ...options, beforeCommit }]
}

async function isUnchanged(rows: StoreTransaction, attempt: RowWrite | undefined): Promise<boolean> {
  if (!attempt?.before) return false
  const { row } = attempt.before
  return isDeepStrictEqual(await rows.read(attempt.entity, { id: row.id as string }), row)
}
