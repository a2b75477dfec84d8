// Counts the problems that `troop status` reports, for the metric `troop_problems`.
//
// That command also tries a Postgres login and queries all other nodes. A scrape must wait for neither, so it
// starts these checks in the background and counts their last result. A node that nobody scrapes runs none.
import type { Clock } from '../../base/clock.ts'
import type { NodeStatus } from '../../node/control/control.ts'
import { listProblems, type StatusProblem, severities } from '../../node/host/status-problems.ts'
import { problemsMax } from '../../reports/row-problem.ts'

/** A check costs Postgres a process, and each other node two queries. */
const checkIntervalMs = 60_000

export interface ProblemGaugeDeps {
  readonly readStatus: () => Promise<NodeStatus>
  readonly compareNodes: () => Promise<Partial<NodeStatus>>
  /** Its result appears among the problems of `readStatus`. */
  readonly checkLogin: () => Promise<void>
  readonly clock: Clock
}

type Labels = Pick<StatusProblem, 'kind' | 'severity' | 'subject'>

export class ProblemGauge {
  readonly #deps: ProblemGaugeDeps
  #compared: Partial<NodeStatus> = {}
  #checkedAtMs: number

  constructor(deps: ProblemGaugeDeps) {
    this.#deps = deps
    this.#checkedAtMs = deps.clock.monotonic()
  }

  /** `troop status` calls this too, so the next scrape agrees with its output. */
  async compareNodes(): Promise<Partial<NodeStatus>> {
    this.#compared = await this.#deps.compareNodes()
    return this.#compared
  }

  async read(): Promise<{ labels: Labels; value: number }[]> {
    const { readStatus, checkLogin, clock } = this.#deps
    if (clock.monotonic() - this.#checkedAtMs >= checkIntervalMs) {
      this.#checkedAtMs = clock.monotonic()
      void Promise.allSettled([checkLogin(), this.compareNodes()])
    }
    const all = listProblems({ ...(await readStatus()), ...this.#compared }).map(
      ({ kind, severity, subject }, at): Labels => ({
        kind,
        severity,
        subject: at < problemsMax ? subject : 'other',
      }),
    )
    const counted = Map.groupBy(all, (labels) => JSON.stringify(labels)).values()
    return [
      // Without these, a healthy node would look like one that does not have the metric.
      ...severities.map((severity) => ({ labels: { kind: 'node', severity, subject: '' }, value: 0 })),
      ...counted.map((same) => ({ labels: same[0] as Labels, value: same.length })),
    ]
  }
}
