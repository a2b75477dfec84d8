// The metrics that the plugin counts, with Kong's names and buckets, because dashboards query them.
import type { SeriesMetric } from '../../api/host.ts'
import { modelMetrics } from './model-metrics.ts'

const subject = ['service', 'route'] as const
const keptLabels = ['code', 'source', 'direction', 'workspace']
const upstreamBounds = [25, 50, 80, 100, 250, 400, 700, 1000, 2000, 5000, 10_000, 30_000, 60_000]

export const requestsTotal: SeriesMetric = {
  name: 'kong_http_requests_total',
  help: 'Responses by who gave them (`source`): the `service`, or the gateway (`kong`).',
  labels: [...subject, 'code', 'source', 'workspace', 'consumer'],
  keptLabels,
}

export const sessionsTotal: SeriesMetric = {
  name: 'kong_stream_sessions_total',
  help: 'Connections of stream routes, by their status.',
  labels: [...subject, 'code', 'source', 'workspace'],
  keptLabels,
}

export const bandwidthBytes: SeriesMetric = {
  name: 'kong_bandwidth_bytes',
  help: 'Bytes of requests (`ingress`) and of responses (`egress`).',
  labels: [...subject, 'direction', 'workspace', 'consumer'],
  keptLabels,
}

export const latencies = {
  kong: {
    name: 'kong_kong_latency_ms',
    help: 'Time that the gateway took for a request.',
    labels: [...subject, 'workspace'],
    keptLabels,
    bounds: [1, 2, 5, 7, 10, 15, 20, 30, 50, 75, 100, 200, 500, 750, 1000, 3000, 6000],
  },
  proxy: {
    name: 'kong_upstream_latency_ms',
    help: 'Time until the service responded.',
    labels: [...subject, 'workspace'],
    keptLabels,
    bounds: upstreamBounds,
  },
  request: {
    name: 'kong_request_latency_ms',
    help: 'Time from the request header to the last byte of the response.',
    labels: [...subject, 'workspace'],
    keptLabels,
    bounds: upstreamBounds,
  },
  session: {
    name: 'kong_session_duration_ms',
    help: 'Time for which a connection of a stream route was open.',
    labels: [...subject, 'workspace'],
    keptLabels,
    bounds: upstreamBounds,
  },
} as const satisfies Readonly<Record<string, SeriesMetric>>

export const seriesMetrics: readonly SeriesMetric[] = [
  requestsTotal,
  sessionsTotal,
  bandwidthBytes,
  ...Object.values(latencies),
  ...Object.values(modelMetrics),
]
