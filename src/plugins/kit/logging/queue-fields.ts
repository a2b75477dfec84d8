// The field `queue` of plugins that send records, and the names that its members had before Kong 3.3.
import { described, integer, number, record } from '../../../model/fields.ts'
import type { ValuesOf } from '../../../model/values.ts'
import { positive } from './receiver-fields.ts'
import type { QueuePolicy } from './record-queue.ts'

const defaults = {
  max_batch_size: 1,
  max_coalescing_delay: 1,
  max_entries: 10_000,
  max_retry_time: 60,
  initial_retry_delay: 0.01,
  max_retry_delay: 60,
  concurrency_limit: 1,
} as const

export const queueFields = {
  queue: record({
    max_batch_size: described(
      integer(1, 1_000_000, { default: defaults.max_batch_size }),
      'The maximum number of records per batch.',
    ),
    max_coalescing_delay: described(
      number(0, 3600, { default: defaults.max_coalescing_delay }),
      'Seconds to wait for a batch to fill before it is sent.',
    ),
    max_entries: described(
      integer(1, 1_000_000, { default: defaults.max_entries }),
      'The maximum number of queued records. When the queue is full, the oldest records are dropped.',
    ),
    max_bytes: described(
      { type: 'integer', check: positive },
      'The maximum size of the queue in bytes. If not set, the limit is 16 MB.',
    ),
    max_retry_time: described(
      { type: 'number', default: defaults.max_retry_time },
      'Seconds after which records that could not be sent are dropped.',
    ),
    initial_retry_delay: described(
      number(0.001, 1_000_000, { default: defaults.initial_retry_delay }),
      'Seconds before the first retry. The delay doubles with each retry.',
    ),
    max_retry_delay: described(
      number(0.001, 1_000_000, { default: defaults.max_retry_delay }),
      'The maximum delay between retries, in seconds.',
    ),
    concurrency_limit: described(
      { type: 'integer', default: defaults.concurrency_limit, one_of: [-1, 1] },
      'With 1, batches are sent one at a time unless a backlog builds up. With -1, each record is sent immediately, without batching.',
    ),
  }),
  queue_size: { type: 'integer', deprecation: { old_default: 1, removal_in_version: '4.0' } },
  flush_timeout: { type: 'number', deprecation: { old_default: 2, removal_in_version: '4.0' } },
  /** No effect. */
  retry_count: { type: 'integer', deprecation: { old_default: 10, removal_in_version: '4.0' } },
} as const

export interface QueueOptions extends QueuePolicy {
  readonly bytesMax: number | undefined
  /** Each record is sent at once, by itself. */
  readonly isConcurrent: boolean
}

/** @param recordsPerRequest  how many records the sender puts into one request. The limits count requests. */
export function queueOptions(config: ValuesOf<typeof queueFields>, recordsPerRequest = 1): QueueOptions {
  const given = Object.entries(config.queue).filter(([, value]) => value !== null)
  const queue: Readonly<Record<keyof typeof defaults, number>> = { ...defaults, ...Object.fromEntries(given) }
  const { queue_size, flush_timeout } = config
  const isConcurrent = queue.concurrency_limit === -1
  // The legacy fields apply unless they have their old default values.
  const requests = queue_size === null || queue_size === 1 ? queue.max_batch_size : queue_size
  const gatherS = flush_timeout === null || flush_timeout === 2 ? queue.max_coalescing_delay : flush_timeout
  return {
    recordsMax: queue.max_entries * recordsPerRequest,
    bytesMax: config.queue.max_bytes ?? undefined,
    batch: isConcurrent || requests <= 1 ? 1 : requests * recordsPerRequest,
    gatherMs: Math.max(gatherS, 0) * 1000,
    pause: { initialMs: queue.initial_retry_delay * 1000, maxMs: queue.max_retry_delay * 1000 },
    retryMs: queue.max_retry_time * 1000,
    isConcurrent,
  }
}
