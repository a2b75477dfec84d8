// The metrics of statsd and datadog as in Kong 0.8 (kong/plugins/statsd/handler.lua): lines
// `name:value|type`, with sizes and latencies as gauges.
import { isObject, type Json, type JsonObject } from '../../base/json.ts'
import type { TableFields } from '../../model/tables/define.ts'
import type { Packing } from '../../plugins/kit/logging/udp-sender.ts'
import { hostField, portField, timeoutField } from './receiver-fields.ts'

/** Returns undefined if the record lacks the value. */
type Metric = (values: RecordValues) => string | undefined

interface RecordValues {
  /** `kong.<api>`; a dot in the name of the API would add a level. */
  readonly prefix: string
  readonly request: JsonObject
  readonly response: JsonObject
  readonly latencies: JsonObject
  /** Consumer ID. */
  readonly consumer: string | undefined
}

const metrics: Readonly<Record<string, Metric>> = {
  request_count: ({ prefix }) => `${prefix}.request.count:1|c`,
  status_count: ({ prefix, response }) => `${prefix}.request.status.${response.status}:1|c`,
  latency: ({ prefix, latencies }) => `${prefix}.latency:${latencies.request}|g`,
  request_size: ({ prefix, request }) => `${prefix}.request.size:${request.size}|g`,
  response_size: ({ prefix, response }) => `${prefix}.response.size:${response.size}|g`,
  unique_users: ({ prefix, consumer }) => consumer && `${prefix}.user.uniques:${consumer}|s`,
  request_per_user: ({ prefix, consumer }) =>
    consumer && `${prefix}.${consumer.replaceAll('-', '_')}.request.count:1|c`,
}

const names = Object.keys(metrics)

export const metricFields = {
  host: { ...hostField, default: 'localhost' },
  port: { ...portField, default: 8125 },
  metrics: {
    type: 'array',
    default: names,
    enum: names,
    help: 'metrics to send, in this order',
  },
  timeout: timeoutField,
} as const satisfies TableFields

/**
 * Datagrams fit into an Ethernet frame. The queue is small, as late metrics would be counted in the wrong
 * minute.
 */
export const metricPacking: Packing = { recordsAtOnce: 100, charsAtOnce: 1432, charsKept: 256 * 1024 }

export function metricLines(record: JsonObject, wanted: Json | undefined): string[] {
  const values = recordValuesOf(record)
  return [wanted ?? []].flat().flatMap((name) => metrics[String(name)]?.(values) ?? [])
}

function recordValuesOf({
  api,
  request,
  response,
  latencies,
  authenticated_entity,
}: JsonObject): RecordValues {
  const { consumer_id } = objectOrEmpty(authenticated_entity)
  return {
    prefix: `kong.${sanitizeName(objectOrEmpty(api).name)}`,
    request: objectOrEmpty(request),
    response: objectOrEmpty(response),
    latencies: objectOrEmpty(latencies),
    consumer: typeof consumer_id === 'string' ? consumer_id : undefined,
  }
}

/** Rows written by hand can have characters that the Admin API does not allow. */
function sanitizeName(name: Json | undefined): string {
  return String(name).replace(/[^\w~-]/g, '_')
}

function objectOrEmpty(value: Json | undefined): JsonObject {
  return isObject(value) ? value : {}
}
