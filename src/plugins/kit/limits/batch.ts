// Requests from workers to count for all nodes. A request covers several calls of one client, and a batch
// several requests.

export interface Counter {
  /** See plugins/kit/limits/counter-table.ts. */
  readonly table: string
  readonly api: string
  readonly identifier: string
  /** By period, shortest first; null without a limit. */
  readonly limits: readonly (number | null)[]
  /** The seconds of windows that take the place of the periods, in `limits` and in the result. */
  readonly sizes?: readonly number[]
  /** True if the window before counts in part, see base/window-count.ts. Only with `sizes`. */
  readonly slides?: boolean
}

export interface CountRequest extends Counter {
  /** Calls to count only while the limits allow it. */
  readonly wanted: number
  /** Those of `wanted` that are refused if the batch fails. Default: 0. */
  readonly failingClosed?: number
  /** Calls that have passed already. They are counted first, regardless of limits. */
  readonly forced: number
}

export interface CountResult {
  /** Number of `wanted` calls that were counted. */
  readonly granted: number
  /**
   * Count in the current window of each period, including these calls. With `sizes`, the counts of the
   * windows before follow, and then the marks of each window.
   */
  readonly used: readonly number[]
  /** Remaining time of each window. */
  readonly leftMs: readonly number[]
}

/**
 * Returns results in the same order; undefined for a request that was not counted.
 * @throws {CountersAway} if the batch was not counted, or the outcome is unknown
 */
export type CountBatch = (requests: readonly CountRequest[]) => Promise<readonly (CountResult | undefined)[]>

export function counterKey({ table, api, identifier, limits, sizes, slides }: Counter): string {
  return [table, api, identifier, ...limits, sizes, slides].join(' ')
}
