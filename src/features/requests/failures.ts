// `troop failures`: each node keeps its last failed and rejected requests, and one node queries all nodes for
// them.

import { z } from 'zod'
import type { Clock, Timer } from '../../base/clock.ts'
import type { QueryableCluster } from '../../cluster/query-definition.ts'
import { deliveryOf, QueryDefinition } from '../../cluster/query-definition.ts'
import type { WorkerPool } from '../../node/workers/worker-pool.ts'
import { isRejection, keepRecent, LastRejections } from '../../proxy/stats/recent-rejections.ts'
import type { FailureList } from '../../reports/cluster-activity.ts'
import type { RequestFilter } from '../../reports/request-filter.ts'
import { matchesFilter } from '../../reports/request-filter.ts'
import type { RequestRecord } from '../../reports/request-record.ts'
import { listedMax, serviceError } from '../../reports/request-record.ts'
import { requestFilter, requestRecord } from '../../reports/request-schemas.ts'
import { fitMessage } from './record-messages.ts'
import type { RequestSelection } from './request-stream.ts'

const params = z.object({
  withServiceErrors: z.boolean(),
  filter: requestFilter,
})
const failuresQuery = new QueryDefinition('refusals', params, z.array(requestRecord))

/** A worker that dies loses at most the records of this period. */
const collectEveryMs = 60_000

/** Returns the newest first. */
export async function findFailures(
  cluster: QueryableCluster,
  { filter, node: selected }: RequestSelection,
  withServiceErrors: boolean,
): Promise<FailureList> {
  const only = ({ name }: { readonly name: string }) => name === (selected ?? name)
  const replies = await failuresQuery.queryAll(
    cluster,
    { withServiceErrors, filter },
    { isReport: true, only },
  )
  const data = [...replies].flatMap(([node, records = []]) => records.map((record) => ({ ...record, node })))
  return {
    data: data.reverse().sort((one, other) => other.at - one.at),
    unanswered: deliveryOf(replies).lagging,
  }
}

/** How long the last rejection of a consumer is kept. */
const lastRejectionMs = 86_400_000

/** Bounds the memory while a file deletes consumers in bulk. */
const deletedMax = 10_000

export class NodeFailures {
  /** A node that is still starting counts as not responding. */
  readonly answers = failuresQuery.handleWith(async ({ filter, withServiceErrors }) => {
    if (!this.#timer) return null
    await this.#collect()
    return this.#find(filter, withServiceErrors)
  })
  readonly #workers: Pick<WorkerPool, 'collect'>
  readonly #clock: Clock
  #records: RequestRecord[] = []
  readonly #last = new LastRejections<RequestRecord>(({ at }) => at)
  /** The consumers that were deleted since the last collection. */
  readonly #deleted = new Set<unknown>()
  #timer: Timer | undefined

  constructor(workers: Pick<WorkerPool, 'collect'>, clock: Clock) {
    this.#workers = workers
    this.#clock = clock
  }

  start(): void {
    this.#timer = this.#clock.after(collectEveryMs, () => {
      this.start()
      void this.#collect()
    })
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Drops the records of a deleted consumer, which contain personal data, with the next collection. */
  forget(consumer: unknown): void {
    if (this.#deleted.size < deletedMax) this.#deleted.add(consumer)
  }

  async #collect(): Promise<void> {
    const deleted = [...this.#deleted]
    await this.#workers.collect('takeRejections', [], (taken) => {
      for (const record of taken.filter(({ status }) => isRejection(status)))
        this.#last.add(record, record.consumer?.id, record.claimed_consumer)
      this.#records = keepRecent([...this.#records, ...taken].sort((a, b) => a.at - b.at))
    })
    const isOfDeleted = (record: RequestRecord) =>
      this.#deleted.has(record.consumer?.id ?? record.claimed_consumer)
    const oldest = this.#clock.now() - lastRejectionMs
    this.#records = this.#records.filter((record) => !isOfDeleted(record))
    this.#last.remove((record) => isOfDeleted(record) || record.at < oldest)
    for (const consumer of deleted) this.#deleted.delete(consumer)
  }

  /** Returns the records that match the filter, oldest first. */
  #find(filter: RequestFilter, withServiceErrors: boolean): RequestRecord[] {
    const kept = [...new Set([...this.#records, ...this.#last.all])].sort((a, b) => a.at - b.at)
    const found = kept.filter(
      (record) => (withServiceErrors || record.reason !== serviceError) && matchesFilter(filter, record),
    )
    // If not all records fit into the message, failures have priority, and then the newest requests.
    const isFailure = ({ status }: RequestRecord) => Number(status >= 500)
    const urgentFirst = keepRecent(found, { failures: listedMax, refusals: listedMax })
      .reverse()
      .sort((a, b) => isFailure(b) - isFailure(a))
    const fitting = new Set(fitMessage(urgentFirst))
    return found.filter((record) => fitting.has(record))
  }
}
