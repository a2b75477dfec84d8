// The times that a node waits for answers of other nodes and of its workers. All follow
// `cluster.ack_timeout`.

export interface AnswerLimits {
  /** For a purge, a target mark or the question of a plugin. */
  readonly askMs: number
  /** For a node's part of a report, and for a ping. */
  readonly reportMs: number
  /** For a worker's traffic figures, which its node must pass on within `reportMs`. */
  readonly activityMs: number
  /** For a worker's metrics. */
  readonly metricsMs: number
  /** For the verdict of limit-conn's owner, beyond the wait in the queue. */
  readonly verdictMs: number
}

/** A write that waits less still arrives through the log. A question has no such second way. */
const askMsMin = 1000
/** Commands and the Admin UI must get a report that names the silent node before they give up themselves. */
const reportMsMax = 10_000
/** Prometheus gives up after 10 s. */
const metricsMsMax = 5000
/** A verdict may have to wait for a change of the owner, or for a share. */
const ownerChangeMs = 1000

export function answerLimits(ackTimeoutMs: number): AnswerLimits {
  const askMs = Math.max(ackTimeoutMs, askMsMin)
  const reportMs = Math.min(askMs, reportMsMax)
  return {
    askMs,
    reportMs,
    activityMs: reportMs / 2,
    metricsMs: Math.min(askMs, metricsMsMax),
    verdictMs: askMs + ownerChangeMs,
  }
}
