// Requests from workers to count for all nodes. A request covers several calls of one client, and a batch several
// requests.

export interface CountRequest {
  /** See plugin-kit/limits/counter-table.ts. */
  readonly table: string
  readonly api: string
  readonly identifier: string
  /** By period, shortest first; null without a limit. */
  readonly limits: readonly (number | null)[]
  /** Calls to count only while the limits allow it. */
  readonly wanted: number
  /** Calls that have passed already. They are counted first, regardless of limits. */
  readonly forced: number
}

export interface CountResult {
  /** Number of `wanted` calls that were counted. */
  readonly granted: number
  /** Count in the current window of each period, including these calls. */
  readonly used: readonly number[]
  /** Remaining time of each window. */
  readonly leftMs: readonly number[]
}

/**
 * Returns results in the same order.
 * @throws {CountersAway} if the batch was not counted, or the outcome is unknown
 */
export type CountBatch = (requests: readonly CountRequest[]) => Promise<readonly CountResult[]>
