// The configuration of zipkin.

import { described, flag, list, number, required, text } from '../../../model/fields.ts'
import type { ValuesOf } from '../../../model/values.ts'
import { queueFields } from '../../kit/logging/queue-fields.ts'
import { httpUrl } from '../../kit/schema-fields.ts'
import { headerType, propagationField, traceIdHeader } from '../../kit/tracing/propagation.ts'
import { timeoutFields } from '../../kit/tracing/span-receiver.ts'
import { formatNames } from '../../kit/tracing/trace-formats.ts'

export const defaultSampleRatio = 0.001

/** The plugin sets these tags itself. */
export const reservedTags: readonly string[] = [
  'error',
  'http.method',
  'http.path',
  'http.status_code',
  'kong.balancer.state',
  'kong.balancer.try',
  'kong.consumer',
  'kong.credential',
  'kong.node.id',
  'kong.route',
  'kong.service',
  'lc',
  'peer.hostname',
]

export const zipkinFields = {
  http_endpoint: described(
    text({ format: httpUrl }),
    'The URL to send spans to, usually with the path `/api/v2/spans`. If not set, the plugin only propagates traces.',
  ),
  sample_ratio: described(
    number(0, 1, { default: defaultSampleRatio }),
    "The fraction of requests to sample, unless the client's headers specify a sampling decision.",
  ),
  local_service_name: described(text({ ...required, default: 'kong' }), 'The name of the gateway in Zipkin.'),
  default_service_name: described(text(), 'The name to use in Zipkin for a service that has no name.'),
  http_span_name: described(
    text({ ...required, default: 'method', one_of: ['method', 'method_path'] }),
    'Whether spans are named `GET` or `GET /orders/7`.',
  ),
  static_tags: described(
    list({
      type: 'record',
      fields: {
        name: described(text({ ...required, not_one_of: reservedTags }), 'The name of the tag.'),
        value: described(text(required), 'The value of the tag.'),
      },
    }),
    "Tags to add to each request's span, each with a `name` and a `value`.",
  ),
  tags_header: described(
    text({ ...required, default: 'Zipkin-Tags' }),
    'The request header in which clients can send tags, as in `a=b; c=d`.',
  ),
  include_credential: described(flag(true), "Adds the credential's id as the `kong.credential` tag."),
  phase_duration_flavor: described(
    text({ ...required, default: 'annotations', one_of: ['annotations', 'tags'] }),
    'Whether request phases are recorded as annotations with timestamps or as tags with durations.',
  ),
  traceid_byte_count: described(
    { type: 'integer', ...required, default: 16, one_of: [8, 16] },
    'The size of new trace ids.',
  ),
  http_response_header_for_traceid: traceIdHeader,
  propagation: propagationField('b3'),
  header_type: { ...headerType, ...required },
  default_header_type: described(
    text({
      ...required,
      default: 'b3',
      one_of: formatNames,
      deprecation: { old_default: 'b3', removal_in_version: '4.0' },
    }),
    'The former name of `propagation.default_format`. It applies unless it is `b3` or a list is set in `propagation`.',
  ),
  ...timeoutFields(2000),
  queue: queueFields.queue,
} as const

export type ZipkinConfig = ValuesOf<typeof zipkinFields>
