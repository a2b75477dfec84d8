// The messages with which workers update cluster-wide rate limit counters in a store (Postgres or Redis). A
// call is one client request to be counted. A `CountRequest` covers several calls for one counter, and a
// batch has several requests. DESIGN.md follows them to the store and back.
import { periods, perPeriod } from '../../../base/calendar.ts'

export interface Counter {
  /** See plugins/kit/limits/counter-table.ts. */
  readonly table: string
  readonly api: string
  readonly identifier: string
  /** By period, shortest first; null without a limit. */
  readonly limits: readonly (number | null)[]
  /** The seconds of windows that take the place of the periods, in `limits` and in the result. */
  readonly sizes?: readonly number[]
  /**
   * True if the windows slide, so that the previous window counts in part, see base/window-count.ts. Only
   * with `sizes`.
   */
  readonly slides?: boolean
  /** As in `WindowRequest`. */
  readonly isTransient?: boolean
}

export interface CountRequest extends Counter {
  /**
   * When the calls were made, in ms since 1970 by the store's clock. They are checked and counted in the
   * windows of that time. Default: now.
   */
  readonly at?: number
  /** Calls to count only while the limits allow it. */
  readonly wanted: number
  /** Calls to count first, regardless of limits. A negative number gives calls back. */
  readonly forced: number
  /** A lower bound from which the store first restores the counter, if `lowerBoundFor` returns it. */
  readonly floor?: LowerBound | undefined
  /**
   * For deduplication: the store counts nothing if it has seen this number, or a higher one of the same
   * sender.
   */
  readonly serial?: Serial | undefined
  /** From a data plane: the marker of its last result. The control plane that wrote it may have stopped. */
  readonly marker?: NodeMarker | undefined
}

/**
 * The number that a node has written to its marker in Postgres. It rises with each batch, so a lower number
 * shows data loss.
 */
export interface NodeMarker {
  readonly name: string
  readonly epoch: number
  readonly number: number
}

/** See serials.ts. */
export interface Serial {
  readonly sender: string
  readonly number: number
}

/**
 * A marker moves to a new row after this many updates. While an old snapshot is open, Postgres keeps every
 * version of a row, and each statement reads them all. A lower number means more rows.
 */
export const markerUpdatesMax = 500

/** How long a store keeps the last number of a sender. */
export const serialSeconds = 7200

/** How long a store keeps the time of a counter's last correction. It outlasts every calendar period. */
export const correctionSeconds = 400 * 86_400

/**
 * A lower bound for a counter in the windows of `at`: the last counts that a node has seen. After data loss,
 * the store is raised to it. See known-counts.ts.
 */
export interface LowerBound {
  /** In the order of `limits`. */
  readonly counts: readonly number[]
  /**
   * For each of `sizes`: the count of the previous window, followed by the buckets (see `WindowCount`). Empty
   * if they are unknown.
   */
  readonly windows?: readonly (readonly number[])[]
  /** The store's epoch when it reported the counts, or `noEpoch`. */
  readonly epoch: number
  /**
   * The last correction that the counts include, in ms since 1970, or 0. If the store has the same time, it
   * raises the counter to them. If it has an earlier one, they replace the counter. Otherwise they are
   * stale.
   */
  readonly correctedAt: number
}

/** No store has this epoch, so a lower bound with it always applies. */
export const noEpoch = -1

export interface CountResult {
  /** Number of `wanted` calls that were counted. */
  readonly granted: number
  /**
   * Count in the window of each period, including these calls. With `sizes`, the counts of the previous
   * windows follow, and then the buckets of each window.
   */
  readonly used: readonly number[]
  /** Remaining time of each window; 0 if it has ended since the calls were made. */
  readonly leftMs: readonly number[]
  /** The store's time in ms since 1970, if its clock decides about the windows. */
  readonly now?: number
  /** Changes when the store has lost data. */
  readonly epoch?: number
  /** When the counter was last corrected, or 0. */
  readonly correctedAt?: number
  /** True if the store keeps no markers, and so cannot recognize a correction that it already has. */
  readonly lacksMarkers?: boolean
  /** Only for a request with a `marker`. */
  readonly marker?: NodeMarker
}

/** Plain data, since it passes between threads. */
export interface CountFailure {
  readonly message: string
  /** True if the store has certainly counted nothing, and may accept the same request later. */
  readonly isRepeatable: boolean
  /** True if the store is healthy, so that waiting calls join the next batch instead of failing. */
  readonly isRetried?: boolean
  /** True if the store may have counted the request, and would then recognize its `serial`. */
  readonly isNumbered?: boolean
  /** The current state of the counter, if an earlier result shows that a limit is used up. */
  readonly usedUp?: CountResult | undefined
}

export type CountOutcome = CountResult | CountFailure

/**
 * Returns the outcomes in the order of the requests.
 * @param onLate  called once the store has exceeded its timeout. The outcomes still follow, since they show
 *   what was counted.
 */
export type CountBatch = (
  requests: readonly CountRequest[],
  onLate: (failures: readonly CountFailure[]) => void,
) => Promise<readonly CountOutcome[]>

/** Returns the request's lower bound if it has something to restore, and the store has lost data since. */
export function lowerBoundFor({ floor }: CountRequest, epoch: number): LowerBound | undefined {
  if (!floor || floor.epoch === epoch) return undefined
  const numbers = [floor.correctedAt, ...floor.counts, ...(floor.windows?.flat() ?? [])]
  return numbers.some((number) => number > 0) ? floor : undefined
}

/** The maximum length of each calendar period, in seconds. */
export const periodSeconds = perPeriod([1, 60, 3600, 86_400, 31 * 86_400, 366 * 86_400])

/** Returns the seconds for which a call can count toward one of the counter's limits. */
export function lifetimeOf({ limits, sizes }: Counter): number {
  if (sizes) return 2 * Math.max(...sizes)
  return periodSeconds[periods.findLast((_, i) => limits[i] !== null) ?? 'year']
}

export function counterKey({ table, api, identifier, limits, sizes, slides }: Counter): string {
  return [table, api, identifier, ...limits, sizes, slides].join(' ')
}

/** Identifies a counter in the store. Configurations with different limits can share it. */
export function storedKey({ table, api, identifier }: Counter): string {
  return `${table} ${api} ${identifier}`
}
