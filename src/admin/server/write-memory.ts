// Checks Admin API writes of large entities against the memory budget, including concurrent writes. The SQL
// statement, the log event and the embedded Postgres each copy the rows, however small the request is.
//
// The check holds no reservation, because the budget would count the write's memory twice. That false memory
// pressure would abort transfers.
import type { Context } from 'koa'
import type { Row } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'
import { isLimited, ParseRejected, unreservedBytesMax } from '../../base/parsing/parse-memory.ts'

/** The measured peak for each byte of a row. The embedded Postgres shares the node's memory limit. */
const bytesPerRowByte = { embedded: 14, external: 9 }

const step = 'writing the entity'

/** The bytes of each running write, for each memory budget. */
const runningWrites = memoize((_memory: object) => new Map<object, number>())

/**
 * Call it right before the statement, and in an update also before the stored row is validated. The write
 * counts as running until its response has closed.
 * @param rows  the stored row, the new one, or both
 * @throws {ParseRejected}
 */
export function checkMemoryToWrite(ctx: Context, rows: readonly Row[]): void {
  const { parseMemory: memory, hasEmbeddedPostgres, res } = ctx
  if (!isLimited(memory)) return
  const factor = hasEmbeddedPostgres ? bytesPerRowByte.embedded : bytesPerRowByte.external
  const bytes = factor * Buffer.byteLength(JSON.stringify(rows))
  if (bytes <= unreservedBytesMax) return
  if (bytes > memory.reservableBytes) throw new ParseRejected(bytes, false, step)

  const running = runningWrites(memory)
  // An earlier check of the same request must not count twice.
  running.delete(res)
  const reservation = memory.reserve(running.values().reduce((sum, other) => sum + other, bytes))
  if (!reservation) throw new ParseRejected(bytes, true, step)
  reservation.release()
  if (res.destroyed) return
  running.set(res, bytes)
  res.once('close', () => running.delete(res))
}
