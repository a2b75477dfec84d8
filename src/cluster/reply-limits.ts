// How long a node waits for replies from other nodes and from its workers. All limits but one are derived
// from `cluster.ack_timeout`.

/** Scripts use `troop status` as a probe, so a node that hangs must not hold it up for long. */
export const statusLimitMs = 1000

export interface ReplyLimits {
  /** For a cache purge, a target health override or a plugin's query. */
  readonly queryMs: number
  /** For a node's part of a report, and for a ping. */
  readonly reportMs: number
  /** For a worker's traffic figures, which its node must pass on within `reportMs`. */
  readonly activityMs: number
  /**
   * For a reply that only yields a warning, so that an unresponsive node does not hold a write back for long.
   */
  readonly warningMs: number
  /** For a worker's metrics. */
  readonly metricsMs: number
  /** For the decision of the node that owns a limit-conn counter, in addition to the wait in its queue. */
  readonly decisionMs: number
}

/**
 * Queries wait at least this long. A write may wait less because it still arrives through the log; a query
 * does not.
 */
const queryMsMin = 1000
/**
 * Commands and the Admin UI must get a report that lists the unresponsive node before they give up
 * themselves.
 */
const reportMsMax = 10_000
/** Workers must reply well before Prometheus abandons the scrape, which it does after 10 s. */
const metricsMsMax = 5000
/**
 * A limit-conn decision gets this extra time, since it may have to wait for a new owner or for a share of
 * the limit.
 */
const ownerChangeMs = 1000

export function replyLimits(ackTimeoutMs: number): ReplyLimits {
  const queryMs = Math.max(ackTimeoutMs, queryMsMin)
  const reportMs = Math.min(queryMs, reportMsMax)
  return {
    queryMs,
    reportMs,
    activityMs: reportMs / 2,
    warningMs: reportMs / 2,
    metricsMs: Math.min(queryMs, metricsMsMax),
    decisionMs: queryMs + ownerChangeMs,
  }
}
