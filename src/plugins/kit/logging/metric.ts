// Metrics of single requests in the statsd protocol, for statsd and datadog.
import type { Random } from '../../../base/random.ts'
import { required, when } from '../../../model/fields.ts'
import type { LogRecord } from '../../api/request.ts'
import { recordMember } from './record-member.ts'
import type { Packing } from './udp-sender.ts'

/** Names of metrics in lines, and the paths of their values in log records. */
const measurements = {
  request_count: { stat: 'request.count', path: undefined },
  latency: { stat: 'latency', path: ['latencies', 'request'] },
  request_size: { stat: 'request.size', path: ['request', 'size'] },
  response_size: { stat: 'response.size', path: ['response', 'size'] },
  upstream_latency: { stat: 'upstream_latency', path: ['latencies', 'proxy'] },
  kong_latency: { stat: 'kong_latency', path: ['latencies', 'kong'] },
} as const

/** The paths of these values in the records of TCP and TLS connections. */
const sessionPaths: Readonly<Record<string, readonly string[]>> = {
  latency: ['latencies', 'session'],
  request_size: ['session', 'received'],
  response_size: ['session', 'sent'],
}

export interface Measurement {
  readonly stat: string
  readonly value: number
}

/**
 * Returns undefined for other metrics, and for the latency of an upstream that got no request, which is -1.
 */
export function measure(metric: string, record: LogRecord): Measurement | undefined {
  if (!Object.hasOwn(measurements, metric)) return undefined
  const { stat, path: requestPath } = measurements[metric as keyof typeof measurements]
  const path = (record.session && sessionPaths[metric]) || requestPath
  const value = path ? recordMember(record, ...path) : 1
  return typeof value === 'number' && value >= 0 ? { stat, value } : undefined
}

const types = {
  counter: 'c',
  gauge: 'g',
  histogram: 'h',
  meter: 'm',
  set: 's',
  timer: 'ms',
  distribution: 'd',
}

interface MetricSettings {
  readonly stat_type: keyof typeof types
  readonly sample_rate: number | null
}

/** Returns the end of a line: `|c|@0.5`. */
export function lineEnd({ stat_type, sample_rate }: MetricSettings): string {
  const rate = sample_rate === null || sample_rate === 1 ? '' : `|@${sample_rate}`
  return `|${types[stat_type]}${rate}`
}

/** Decides whether to send a line. The server scales the counts up by the sample rate in each line. */
export function isSampled({ sample_rate }: MetricSettings, random: Random): boolean {
  return sample_rate === null || sample_rate >= 1 || random.fraction() < sample_rate
}

export const consumerIdentifiers = ['consumer_id', 'custom_id', 'username'] as const

export function consumerOf(
  record: LogRecord,
  identifier: (typeof consumerIdentifiers)[number],
): string | undefined {
  const value = recordMember(record, 'consumer', identifier === 'consumer_id' ? 'id' : identifier)
  return typeof value === 'string' ? value : undefined
}

/** Returns the service's name, or else its host. */
export function serviceName(record: LogRecord): string | undefined {
  const value = recordMember(record, 'service', 'name') ?? recordMember(record, 'service', 'host')
  return typeof value === 'string' ? value : undefined
}

/** Counters and gauges require `sample_rate`, by which the server scales each line. */
export const needsRate = when('stat_type', { one_of: ['counter', 'gauge'] }, 'sample_rate', required)

/** Lines fill datagrams up to the size of an Ethernet frame. */
export const framePacking: Packing = { recordsAtOnce: 1000, charsAtOnce: 1432 }
