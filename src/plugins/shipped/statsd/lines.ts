// The configuration of statsd, and the lines that it sends for a request: `name:value|type`.
import { hostname } from 'node:os'
import type { Json } from '../../../base/json.ts'
import type { Random } from '../../../base/random.ts'
import { described, list, number, required, text } from '../../../model/fields.ts'
import { workspace } from '../../../model/logged-row.ts'
import { LuaPattern } from '../../../model/regex/lua-pattern.ts'
import type { ValuesOf } from '../../../model/values.ts'
import type { LogRecord } from '../../api/request.ts'
import {
  consumerIdentifiers,
  consumerOf,
  isSampled,
  lineEnd,
  measure,
  needsRate,
  serviceName,
} from '../../kit/logging/metric.ts'
import { queueFields } from '../../kit/logging/queue-fields.ts'
import { host, port } from '../../kit/logging/receiver-fields.ts'
import { recordMember, recordStatus } from '../../kit/logging/record-member.ts'

const names = [
  'kong_latency',
  'latency',
  'request_count',
  'request_per_user',
  'request_size',
  'response_size',
  'status_count',
  'status_count_per_user',
  'unique_users',
  'upstream_latency',
  'status_count_per_workspace',
  'status_count_per_user_per_route',
  'shdict_usage',
] as const

const counter = { stat_type: 'counter', sample_rate: 1 }
const timer = { stat_type: 'timer' }
const defaultMetrics = [
  { name: 'request_count', ...counter },
  { name: 'latency', ...timer },
  { name: 'request_size', ...counter },
  { name: 'status_count', ...counter },
  { name: 'response_size', ...counter },
  { name: 'unique_users', stat_type: 'set' },
  { name: 'request_per_user', ...counter },
  { name: 'upstream_latency', ...timer },
  { name: 'kong_latency', ...timer },
  ...['status_count_per_user', 'status_count_per_workspace', 'status_count_per_user_per_route'].map(
    (name) => ({
      name,
      ...counter,
    }),
  ),
  { name: 'shdict_usage', stat_type: 'gauge', sample_rate: 1 },
]

const serviceIdentifiers = ['service_id', 'service_name', 'service_host', 'service_name_or_host'] as const
const workspaceIdentifiers = ['workspace_id', 'workspace_name'] as const

const metric = {
  type: 'record',
  fields: {
    name: described(text({ ...required, one_of: names }), 'The metric to report.'),
    stat_type: described(
      text({ ...required, one_of: ['counter', 'gauge', 'histogram', 'meter', 'set', 'timer'] }),
      'The StatsD metric type.',
    ),
    sample_rate: described(
      { type: 'number', gt: 0 },
      'The fraction of requests to report. Required for counters and gauges.',
    ),
    consumer_identifier: described(
      text({ one_of: consumerIdentifiers }),
      'Overrides `consumer_identifier_default` for this metric.',
    ),
    service_identifier: described(
      text({ one_of: serviceIdentifiers }),
      'Overrides `service_identifier_default` for this metric.',
    ),
    workspace_identifier: described(
      text({ one_of: workspaceIdentifiers }),
      'Overrides `workspace_identifier_default` for this metric.',
    ),
  },
  entity_checks: [needsRate],
} as const

export const statsdFields = {
  host: described(host({ default: 'localhost' }), 'The host name or address of the StatsD server.'),
  port: described(port({ default: 8125 }), 'The port of the StatsD server.'),
  prefix: described(text({ default: 'kong' }), 'The prefix for metric names.'),
  metrics: described(
    list(metric, { default: defaultMetrics }),
    'The metrics to send, each with a `name` and a `stat_type`. Counters and gauges require a `sample_rate`.',
  ),
  allow_status_codes: described(
    list(text({ match: new LuaPattern('^[0-9]+-[0-9]+$') })),
    'Status code ranges, such as `200-299`. If set, requests with other status codes are not reported.',
  ),
  udp_packet_size: described(
    number(0, 65_507, { default: 0 }),
    'The maximum datagram size in bytes. 0 means 1,432.',
  ),
  use_tcp: described({ type: 'boolean', default: false }, 'Sends metrics over TCP instead of UDP.'),
  hostname_in_prefix: described(
    { type: 'boolean', default: false },
    'Adds `node.<host name>` to the prefix. It has no effect with `tag_style`.',
  ),
  consumer_identifier_default: described(
    text({ ...required, default: 'custom_id', one_of: consumerIdentifiers }),
    'The field that identifies consumers in metrics.',
  ),
  service_identifier_default: described(
    text({
      ...required,
      default: 'service_name_or_host',
      one_of: serviceIdentifiers,
    }),
    'The field that identifies services in metrics.',
  ),
  workspace_identifier_default: described(
    text({ ...required, default: 'workspace_id', one_of: workspaceIdentifiers }),
    'Whether metrics identify the workspace by id or by name. Troop has only one workspace, named `default`.',
  ),
  tag_style: described(
    text({ required: false, one_of: ['dogstatsd', 'influxdb', 'librato', 'signalfx'] }),
    'Sends the service, route, consumer and status as tags in this format instead of as part of the metric name.',
  ),
  ...queueFields,
} as const

export type StatsdConfig = ValuesOf<typeof statsdFields>
type Metric = NonNullable<StatsdConfig['metrics']>[number]

export function statsdLines(record: LogRecord, config: StatsdConfig, random: Random): string[] {
  const status = Number(recordStatus(record))
  if (!isAllowed(status, config.allow_status_codes)) return []
  const lineOf = config.tag_style ? taggedLine : scopedLine
  return metricsOf(config)
    .filter((metric) => isSampled(metric, random))
    .flatMap((metric) => lineOf(record, metric, config) ?? [])
}

export function metricsOf({ metrics }: StatsdConfig): readonly Metric[] {
  return metrics ?? []
}

function isAllowed(status: number, ranges: readonly string[] | null): boolean {
  if (!ranges) return true
  return ranges.some((range) => {
    const [min = 0, max = 0] = range.split('-').map(Number)
    return status >= min && status <= max
  })
}

function scopedLine(record: LogRecord, metric: Metric, config: StatsdConfig): string | undefined {
  const node = config.hostname_in_prefix ? `.node.${nodeName()}` : ''
  const prefix = `${config.prefix ?? 'kong'}${node}`
  const scope = `${prefix}.${scopeOf(record, metric.service_identifier ?? config.service_identifier_default)}`
  const measured = measure(metric.name, record)
  if (measured) return `${scope}.${measured.stat}:${measured.value}${lineEnd(metric)}`
  const count = `:1${lineEnd({ ...metric, stat_type: 'counter' })}`
  const status = `status.${recordStatus(record)}${count}`
  if (metric.name === 'status_count') return `${scope}.${status}`
  if (metric.name === 'status_count_per_workspace')
    return `${scope}.workspace.${workspaceOf(metric, config)}.${status}`
  const consumer = consumerOf(record, metric.consumer_identifier ?? config.consumer_identifier_default)
  if (consumer === undefined) return undefined
  const user = `user.${sanitizeName(consumer)}`
  switch (metric.name) {
    case 'unique_users':
      return `${scope}.user.uniques:${sanitizeName(consumer)}|s`
    case 'request_per_user':
      return `${scope}.${user}.request.count${count}`
    case 'status_count_per_user':
      return `${scope}.${user}.${status}`
    case 'status_count_per_user_per_route':
      return `${prefix}.route.${recordMember(record, 'route', 'id')}.${user}.${status}`
    default:
      return undefined
  }
}

function scopeOf(record: LogRecord, identifier: (typeof serviceIdentifiers)[number]): string {
  if (!recordMember(record, 'service')) return 'global.unmatched'
  return `service.${sanitizeName(serviceOf(record, identifier) ?? 'unnamed').replaceAll('.', '_')}`
}

function serviceOf(record: LogRecord, identifier: (typeof serviceIdentifiers)[number]): string | undefined {
  if (identifier === 'service_name_or_host') return serviceName(record)
  const value = recordMember(record, 'service', identifier.replace('service_', ''))
  return typeof value === 'string' ? value : undefined
}

function workspaceOf(metric: Metric, config: StatsdConfig): string {
  const identifier = metric.workspace_identifier ?? config.workspace_identifier_default
  return identifier === 'workspace_id' ? workspace.id : workspace.name
}

/**
 * Tags carry the details that scoped lines have in their metric names. So tagged lines exist only for
 * measurements, and only for requests that have a service.
 */
function taggedLine(record: LogRecord, metric: Metric, config: StatsdConfig): string | undefined {
  const service = serviceOf(record, metric.service_identifier ?? config.service_identifier_default)
  const measured = measure(metric.name, record)
  if (!measured || service === undefined) return undefined
  const route = recordMember(record, 'route', 'name') ?? recordMember(record, 'route', 'id')
  const consumer = consumerOf(record, metric.consumer_identifier ?? config.consumer_identifier_default)
  const tags = {
    service,
    route,
    workspace: workspaceOf(metric, config),
    consumer,
    node: nodeName(),
    status: recordStatus(record),
  }
  const pairs = Object.entries(tags).flatMap(([name, value]) =>
    value == null ? [] : [[name, tagValue(value)]],
  )
  return tagFormats[config.tag_style ?? 'dogstatsd'](pairs, {
    name: `${config.prefix ?? 'kong'}.${measured.stat}`,
    value: `:${measured.value}${lineEnd(metric)}`,
  })
}

interface TaggedLine {
  readonly name: string
  readonly value: string
}

const tagFormats: Readonly<
  Record<
    NonNullable<StatsdConfig['tag_style']>,
    (tags: readonly (readonly string[])[], line: TaggedLine) => string
  >
> = {
  dogstatsd: (tags, { name, value }) => `${name}${value}|#${join(tags, ':')}`,
  influxdb: (tags, { name, value }) => `${name},${join(tags, '=')}${value}`,
  librato: (tags, { name, value }) => `${name}#${join(tags, '=')}${value}`,
  signalfx: (tags, { name, value }) => `${name}[${join(tags, '=')}]${value}`,
}

function join(tags: readonly (readonly string[])[], separator: string): string {
  return tags.map((tag) => tag.join(separator)).join(',')
}

function nodeName(): string {
  return hostname().replaceAll('.', '_')
}

/** Replaces characters that would end the name in a line. */
function sanitizeName(text: string): string {
  return text.replace(/[:|\n]/g, '_')
}

function tagValue(value: Json): string {
  return String(value).replace(/[:|\n,=#[\]]/g, '_')
}
