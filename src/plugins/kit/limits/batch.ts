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
  /**
   * When the calls arose, in ms since 1970 by the store's clock. They are judged and counted in the windows
   * of that time. Data planes before 0.7.0 send none, which stands for the present.
   */
  readonly at?: number
  /** Calls to count only while the limits allow it. */
  readonly wanted: number
  /** Calls to count first, regardless of limits. A negative number gives calls back. */
  readonly forced: number
  /** The store raises the counter to it first, as far as `floorFor` says. */
  readonly floor?: Floor | undefined
}

/** What a node knows about a counter in the windows of `at`; see known-counts.ts. */
export interface Floor {
  /** In the order of `limits`. */
  readonly counts: readonly number[]
  /** For each of `sizes`: the count of the window before, and the marks. Empty if they are unknown. */
  readonly windows?: readonly (readonly number[])[]
  /** The server that reported the counts, or `unconfirmed` if there were several. */
  readonly serverId: number
  /** When the counts were requested, in ms since 1970; `unconfirmed` after a lost reply or connection. */
  readonly storedAt: number
  /** This node's part of `counts`. Present if other nodes may have refunded theirs. */
  readonly own?: readonly number[]
}

/** No server has this id, and it is earlier than any loss. */
export const unconfirmed = -1

export interface CountResult {
  /** Number of `wanted` calls that were counted. */
  readonly granted: number
  /**
   * Count in the window of each period, including these calls. With `sizes`, the counts of the windows before
   * follow, and then the marks of each window.
   */
  readonly used: readonly number[]
  /** Remaining time of each window; 0 if it has ended since the calls arose. */
  readonly leftMs: readonly number[]
  /** The store's time in ms since 1970, if its clock decides about the windows. */
  readonly now?: number
  /** Differs after a restart or a failover. It is 0 or missing if the server is unknown. */
  readonly serverId?: number
}

/** Plain data, since it passes between threads. */
export interface CountFailure {
  readonly message: string
  /** True if the store has certainly counted nothing, and may take the same request later. */
  readonly isRepeatable: boolean
  /** The present state of the counter, if an earlier result shows that a limit is used up. */
  readonly usedUp?: CountResult | undefined
}

export type CountOutcome = CountResult | CountFailure

/**
 * Returns the outcomes in the order of the requests.
 * @param onLate  called once the store has exceeded its time. The outcomes still follow, since they tell what
 *   was counted.
 */
export type CountBatch = (
  requests: readonly CountRequest[],
  onLate: (failures: readonly CountFailure[]) => void,
) => Promise<readonly CountOutcome[]>

/**
 * Returns the floor to which a store must raise a counter, if it may have lost counts. On a server that is
 * known to be the same, a node restores only its `own` part if it has one, since more could undo a refund.
 * @param lostAt  when a connection to the store was last lost, in ms since 1970
 */
export function floorFor({ floor }: CountRequest, serverId: number, lostAt = unconfirmed): Floor | undefined {
  if (floor?.serverId !== serverId) return floor
  if (floor.storedAt > lostAt) return undefined
  return floor.own && serverId !== 0 ? { ...floor, counts: floor.own } : floor
}

export function counterKey({ table, api, identifier, limits, sizes, slides }: Counter): string {
  return [table, api, identifier, ...limits, sizes, slides].join(' ')
}
