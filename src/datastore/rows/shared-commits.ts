// The second way through a store: writes of one row that commit together.
//
// Invariant: a shared write equals the same write committed alone at its position. In any unusual case it
// leaves nothing behind, and runs alone.
import type { RowWrite } from './store.ts'

/** Nothing was written, and the write must start over in a transaction of its own. */
export class RunAlone extends Error {}

/**
 * Each write is a subtransaction, and more than 64 slow all snapshots of the server. The events come back
 * while the log is locked. They must fit into the buffer of the server's socket, which has 46 kB or more, so
 * that the server never waits for a node that is cut off.
 */
export const commitMax = { writes: 60, bytes: 24_000 }

/**
 * Estimates how much of `commitMax.bytes` a write takes, without cascades. Postgres prints JSON with spaces.
 */
export function bytesOf({ before, after }: RowWrite): number {
  return 300 + Math.ceil(JSON.stringify([before?.row, after]).length * 1.15)
}
