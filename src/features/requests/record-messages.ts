// Records and filters in the messages between nodes. Wire formats: fields may only be added, with a default
// for older nodes.
import { z } from 'zod'
import { frameBytesMax } from '../../cluster/transport/transport.ts'
import type { RequestFilter } from '../../reports/request-filter.ts'
import { type RequestRecord, recordText } from '../../reports/request-record.ts'

/** The answer of a data plane is input, and older nodes escape nothing. */
const text = z.string().transform(recordText)
const textOrNull = text.nullable().default(null)
const numberOrNull = z.number().nullable().default(null)
const reference = z.object({ id: text, name: textOrNull }).nullable().default(null)
/** The limit is over 3,000 years, so `at` plus `duration_ms` is still a valid date. */
const ms = z.number().min(0).max(1e14)

export const requestRecord = z.object({
  at: ms,
  id: textOrNull,
  method: text,
  scheme: text,
  host: text,
  path: text,
  route: reference,
  status: z.int(),
  plugin: textOrNull,
  reason: textOrNull,
  address: textOrNull,
  consumer: reference,
  crowded_by: text.exactOptional(),
  client: textOrNull,
  attempts: numberOrNull,
  position: numberOrNull,
  service: reference,
  api: textOrNull,
  protocol: textOrNull,
  sent_status: numberOrNull,
  body_bytes: numberOrNull,
  duration_ms: ms.nullable().default(null),
  upstream_status: numberOrNull,
  upstream_ms: numberOrNull,
  trace_id: textOrNull,
}) satisfies z.ZodType<RequestRecord>

const ids = z.array(z.string()).readonly().optional()

export const requestFilter = z.object({
  id: z.string().optional(),
  route: ids,
  service: ids,
  consumer: ids,
  client: z.string().optional(),
  path: z.string().optional(),
  status: z.tuple([z.int(), z.int()]).readonly().optional(),
  slowerThanMs: z.number().optional(),
}) satisfies z.ZodType<RequestFilter>

/** Returns the first records that fit into one message. Records of a usual length all do. */
export function fitMessage(records: readonly RequestRecord[]): RequestRecord[] {
  let bytes = 0
  return records.filter((record) => {
    bytes += Buffer.byteLength(JSON.stringify(record))
    return bytes <= frameBytesMax / 2
  })
}
