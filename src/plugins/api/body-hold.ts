// A hold reserves memory for a body in the worker's budget (docs/reference/overload.md, "Bodies in memory").
// For shipped plugins only.
import { TroopError } from '../../base/errors.ts'

/**
 * A hold of up to this size is not counted, and always succeeds, unless it is for an upload that is still
 * arriving. One read from a socket takes as much.
 */
export const smallBodyBytes = 64 * 1024

/**
 * Each method sets the total size of the hold, replacing the previous size. The hold is released when its
 * request ends, at the latest.
 */
export interface BodyHold {
  /**
   * For a body that the request can do without. Returns false, and keeps the previous size, if the budget is
   * exhausted.
   */
  keep(bytes: number): boolean
  /**
   * For a body that the request needs.
   * @returns  undefined if the bytes fit the budget; otherwise a promise that resolves once they do, or
   *   rejects with {BodyBudgetSpent}
   */
  need(bytes: number): Promise<void> | undefined
  /**
   * Like `need`, but returns false rather than wait: for a body that would already occupy its memory during
   * the wait.
   */
  needNow(bytes: number): boolean
  /** For a copy that exists already. It counts even if it exceeds the budget. */
  count(bytes: number): void
  /** Returns the bytes to the budget, and fails a wait. The hold can be used again. */
  release(): void
}

/** For requests that no client has sent. */
export const uncountedHold: BodyHold = {
  keep: () => true,
  need: () => undefined,
  needNow: () => true,
  count() {},
  release() {},
}

/**
 * This is not a `Refusal`: plugins treat a `Refusal` as a body that is too large to search, and may let the
 * request pass.
 */
export class BodyBudgetSpent extends TroopError {
  readonly lack: 'memory' | 'disk space'

  /** @param cause  for the log, such as the error of the disk */
  constructor(cause?: unknown, lack: BodyBudgetSpent['lack'] = 'memory') {
    const hint =
      lack === 'memory'
        ? 'look for stalled clients or a slow service, or raise proxy.body_budget'
        : 'check the disk of working_dir, or raise proxy.body_disk_budget if it is set'
    super('body-budget', `the worker has no ${lack} left for the bodies of this route`, { cause, hint })
    this.lack = lack
  }
}

/**
 * Reads `chunks` no faster than `hold` can reserve memory for them.
 * @throws {RangeError} beyond `bytesMax`, {BodyBudgetSpent}, and the errors of `chunks`
 */
export async function collectChunks(
  chunks: AsyncIterable<Buffer>,
  bytesMax: number,
  hold: BodyHold,
): Promise<Buffer> {
  const collected: Buffer[] = []
  let bytes = 0
  for await (const chunk of chunks) {
    bytes += chunk.length
    if (bytes > bytesMax) throw new RangeError(`the result is larger than ${bytesMax} bytes`)
    await hold.need(bytes)
    collected.push(chunk)
  }
  return Buffer.concat(collected)
}

/**
 * Adds `chunk` to `chunks`, and joins them if they are many and small. Each chunk takes about 200 bytes
 * besides its content, so a body that is sent byte by byte would otherwise take far more memory than its hold
 * counts.
 * @param bytes  length of all chunks
 */
export function appendChunk(chunks: Uint8Array[], chunk: Uint8Array, bytes: number): void {
  if (chunks.push(chunk) > 128 + bytes / 1024) chunks.splice(0, chunks.length, Buffer.concat(chunks))
}
