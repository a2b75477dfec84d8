// A node's part of `troop tail`. Each call starts or renews a watch, and fetches its records from the
// workers. A watch expires soon after its last call, so a viewer that dies needs no clean-up.
import { z } from 'zod'
import type { Clock, Timer } from '../../base/clock.ts'
import type { WorkerPool } from '../../node/workers/worker-pool.ts'
import type { RequestRecord } from '../../reports/request-record.ts'
import { requestFilter, requestRecord } from '../../reports/request-schemas.ts'
import { fitMessage } from './record-messages.ts'

export const tailMethod = 'tail'

/** A stream gets at most this many records for each round of calls, from all nodes together. */
export const roundRecordsMax = 250

/** Wire formats: fields may only be added. */
const tailParams = z.object({
  id: z.string().max(64),
  filter: requestFilter,
  recordsMax: z.int().min(0).max(roundRecordsMax),
})
const tailBatch = z.object({
  /** The batch number starts at 0, and returns to 0 if the watch may have missed requests. */
  batch: z.int(),
  /**
   * The number of requests that have matched the filter since batch 0. So a lost reply leaves a gap of known
   * size.
   */
  matched: z.int(),
  records: z.array(requestRecord),
})
export const tailReply = tailBatch.or(z.literal('full'))
export type TailBatch = z.infer<typeof tailBatch>

/** Each watch costs a comparison for every request, and up to 500 records a second. */
const watchesMax = 8
/** Viewers call twice a second. */
const expiryMs = 3000

interface Watch {
  expiry: Timer | undefined
  batch: number
  matched: number
  /** A worker that was busy adds its records after the reply. They are sent with the next reply. */
  records: RequestRecord[]
}

export class NodeWatches {
  readonly #workers: Pick<WorkerPool, 'collect' | 'notifyAll'>
  readonly #clock: Clock
  readonly #watches = new Map<string, Watch>()

  constructor(workers: Pick<WorkerPool, 'collect' | 'notifyAll'>, clock: Clock) {
    this.#workers = workers
    this.#clock = clock
  }

  async handleCall(params: unknown): Promise<z.infer<typeof tailReply>> {
    const watchParams = tailParams.parse(params)
    const watch = this.#findOrStart(watchParams.id)
    if (!watch) return 'full'
    // The wait for a blocked worker can be longer than the expiry, and must not end the watch in the other
    // workers.
    watch.expiry?.cancel()
    await this.#workers.collect('takeWatched', [watchParams], ({ isNew, matched, records }) => {
      // A worker has started since the last call, and the worker that it replaces may have lost its records.
      if (isNew && watch.batch > 0) Object.assign(watch, { batch: 0, matched: watch.records.length })
      watch.matched += matched
      watch.records = [...watch.records, ...records].slice(0, roundRecordsMax)
    })
    this.#scheduleExpiry(watchParams.id, watch)
    const records = watch.records.splice(0).sort((one, other) => one.at - other.at)
    return {
      batch: watch.batch++,
      matched: watch.matched,
      records: fitMessage(records.slice(0, watchParams.recordsMax)),
    }
  }

  /** Returns undefined if the limit of watches is reached. */
  #findOrStart(id: string): Watch | undefined {
    if (!this.#watches.has(id) && this.#watches.size >= watchesMax) return undefined
    const watch = this.#watches.get(id) ?? { expiry: undefined, batch: 0, matched: 0, records: [] }
    this.#watches.set(id, watch)
    return watch
  }

  #scheduleExpiry(id: string, watch: Watch): void {
    watch.expiry?.cancel()
    watch.expiry = this.#clock.after(expiryMs, () => {
      this.#watches.delete(id)
      this.#workers.notifyAll('endWatch', id)
    })
  }
}
