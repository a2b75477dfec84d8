// The times that a node waits for answers of other nodes and of its workers. All but one follow
// `cluster.ack_timeout`.

/** Scripts use `troop status` as a probe, so a node that hangs must not hold it up for long. */
export const statusLimitMs = 1000

export interface AnswerLimits {
  /** For a purge, a target mark or the question of a plugin. */
  readonly askMs: number
  /** For a node's part of a report, and for a ping. */
  readonly reportMs: number
  /** For a worker's traffic figures, which its node must pass on within `reportMs`. */
  readonly activityMs: number
  /** For an answer that only yields a warning, so that a silent node does not hold a write back for long. */
  readonly warningMs: number
  /** For a worker's metrics. */
  readonly metricsMs: number
  /** For the verdict of limit-conn's owner, beyond the wait in the queue. */
  readonly verdictMs: number
}

/**
 * Queries wait at least this long. A write may wait less because it still arrives through the log; a query
 * does not.
 */
const askMsMin = 1000
/** Commands and the Admin UI must get a report that names the silent node before they give up themselves. */
const reportMsMax = 10_000
/** Workers must answer well before Prometheus abandons the scrape, which it does after 10 s. */
const metricsMsMax = 5000
/**
 * A verdict of limit-conn gets this extra time, since it may have to wait for a new owner or for a share of
 * the limit.
 */
const ownerChangeMs = 1000

export function answerLimits(ackTimeoutMs: number): AnswerLimits {
  const askMs = Math.max(ackTimeoutMs, askMsMin)
  const reportMs = Math.min(askMs, reportMsMax)
  return {
    askMs,
    reportMs,
    activityMs: reportMs / 2,
    warningMs: reportMs / 2,
    metricsMs: Math.min(askMs, metricsMsMax),
    verdictMs: askMs + ownerChangeMs,
  }
}
