// Group commit for a store: single-row writes that commit together. A write's "subjects" are the names of the
// locks that it needs.
//
// Invariant: a shared write equals the same write committed alone at its log position. In any unusual case it
// leaves nothing behind, and is retried in a transaction of its own.
import type { AuthoredWrite, RowWrite } from './store.ts'

/** Nothing was written, and the write must start over in a transaction of its own. */
export class RunAlone extends Error {}

/**
 * A shared commit locked the write's subjects, but did not apply the write. Writes that waited for those
 * locks now go first.
 */
export class LeftOut extends RunAlone {
  readonly lockedMs: number

  constructor(lockedMs: number) {
    super()
    this.lockedMs = lockedMs
  }
}

/**
 * Each write is a subtransaction, and more than 64 of them slow down all snapshots of the server. The events
 * come back while the log is locked. They must fit into the buffer of the server's socket, which has 46 kB or
 * more, so that the server never waits for a node that is cut off.
 */
export const commitMax = { writes: 60, bytes: 24_000 }

/**
 * Estimates how much of `commitMax.bytes` a write takes, without cascades. Postgres prints JSON with spaces.
 */
export function bytesOf({ before, after }: RowWrite): number {
  return 300 + Math.ceil(JSON.stringify([before?.row, after]).length * 1.15)
}

/**
 * Returns the indexes of the writes that must run alone, because another transaction or an earlier write of
 * the same commit has one of their subjects. An abandoned write is among them, and fails when it runs alone.
 */
export function findLockedOut(writes: readonly AuthoredWrite[], takenByOthers: readonly string[]): number[] {
  const taken = new Set(takenByOthers)
  return writes.flatMap(({ subjects, isAbandoned }, index) => {
    const isLockedOut = isAbandoned?.() || subjects.some((subject) => taken.has(subject))
    for (const subject of subjects) taken.add(subject)
    return isLockedOut ? [index] : []
  })
}
