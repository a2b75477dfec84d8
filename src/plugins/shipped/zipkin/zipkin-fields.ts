// The configuration of zipkin.

import { described, flag, list, number, required, text } from '../../../model/fields.ts'
import type { ValuesOf } from '../../../model/values.ts'
import { queueFields } from '../../kit/logging/queue-fields.ts'
import { httpUrl } from '../../kit/schema-fields.ts'
import { headerType, propagationField, traceIdHeader } from '../../kit/tracing/propagation.ts'
import { timeoutFields } from '../../kit/tracing/span-receiver.ts'
import { formatNames } from '../../kit/tracing/trace-formats.ts'

export const usualRatio = 0.001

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
    'The URL that gets the spans, usually with the path `/api/v2/spans`. Without it, the plugin only passes traces on.',
  ),
  sample_ratio: described(
    number(0, 1, { default: usualRatio }),
    "The share of requests whose spans are sent, unless the client's headers decide.",
  ),
  local_service_name: described(text({ ...required, default: 'kong' }), 'The name of the gateway in Zipkin.'),
  default_service_name: described(text(), 'The name in Zipkin of a service that has no name.'),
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
    'Tags for the span of each request, each with `name` and `value`.',
  ),
  tags_header: described(
    text({ ...required, default: 'Zipkin-Tags' }),
    'The request header in which clients can send tags, as in `a=b; c=d`.',
  ),
  include_credential: described(flag(true), 'Adds the id of the credential as the tag `kong.credential`.'),
  phase_duration_flavor: described(
    text({ ...required, default: 'annotations', one_of: ['annotations', 'tags'] }),
    'Whether the phases of a request are annotations with their times, or tags with their durations.',
  ),
  traceid_byte_count: described(
    { type: 'integer', ...required, default: 16, one_of: [8, 16] },
    'The size of the ids of new traces.',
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
    'The former name of `propagation.default_format`. It counts unless it is `b3`, or `propagation` has a list.',
  ),
  ...timeoutFields(2000),
  queue: queueFields.queue,
} as const

export type ZipkinConfig = ValuesOf<typeof zipkinFields>
