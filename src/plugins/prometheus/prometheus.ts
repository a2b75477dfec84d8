// Counts requests by service, route and consumer, for `GET /metrics` of the Admin API.
import { described, record } from '../../model/fields.ts'
import { workspace } from '../../model/logged-row.ts'
import { definePlugin, type LogRecord } from '../../plugin-api/plugin.ts'
import { recordMember } from '../../plugin-kit/logging/record-member.ts'
import { forAllProtocols } from '../../plugin-kit/schema-fields.ts'
import { bandwidthBytes, latencies, requestsTotal, seriesMetrics } from './metrics.ts'

const off = { type: 'boolean', default: false } as const

export const prometheus = definePlugin({
  name: 'prometheus',
  priority: 13,
  schema: {
    fields: {
      ...forAllProtocols,
      config: record({
        per_consumer: described(off, "Labels the counts of requests and bytes with the consumer's username."),
        status_code_metrics: described(off, 'Counts requests by their status.'),
        latency_metrics: described(
          off,
          'Measures the time that requests spend in the gateway, in the service and in all.',
        ),
        bandwidth_metrics: described(off, 'Counts the bytes of requests and responses.'),
        upstream_health_metrics: described(off, 'Has no effect: the health of targets is always shown.'),
        ai_metrics: described(off, 'Has no effect: Troop has no AI plugins.'),
      }),
    },
  },
  metrics: seriesMetrics,
  open: ({ series }) => ({
    log(record, config) {
      if (!series || !record.route) return
      const subject = [nameOf(record, 'service', 'host'), nameOf(record, 'route', 'id')]
      const username = config.per_consumer ? recordMember(record, 'consumer', 'username') : undefined
      const common = [workspace.name, typeof username === 'string' ? username : '']
      if (config.status_code_metrics) {
        const code = String(recordMember(record, 'response', 'status'))
        const source = record.source === 'upstream' ? 'service' : 'kong'
        series.add(requestsTotal, [...subject, code, source, ...common], 1)
      }
      if (config.bandwidth_metrics) {
        for (const [direction, message] of [['ingress', 'request'] as const, ['egress', 'response'] as const])
          series.add(
            bandwidthBytes,
            [...subject, direction, ...common],
            Number(recordMember(record, message, 'size')),
          )
      }
      if (config.latency_metrics) {
        for (const [name, metric] of Object.entries(latencies)) {
          const ms = Number(recordMember(record, 'latencies', name))
          // -1 if no service was asked.
          if (ms >= 0) series.add(metric, [...subject, workspace.name], ms)
        }
      }
    },
  }),
})

function nameOf(record: LogRecord, entity: string, otherwise: string): string {
  return String(recordMember(record, entity, 'name') ?? recordMember(record, entity, otherwise) ?? '')
}
