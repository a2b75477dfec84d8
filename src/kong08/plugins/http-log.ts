// http-log as in Kong 0.8 (kong/plugins/http-log): one record per request, which is not retried if the
// receiver rejects it.
import type { Json } from '../../base/json.ts'
import type { FieldVerdict } from '../../model/tables/define.ts'
import { mask } from '../../model/tables/masks.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { HttpSender } from '../../plugins/kit/logging/http-sender.ts'
import { receiverTls } from '../../plugins/kit/logging/receiver-tls.ts'
import { connectionTimes, sendRecords } from '../../plugins/kit/logging/record-queues.ts'
import { connectionFields } from './receiver-fields.ts'

export const httpLog = defineShippedPlugin({
  name: 'http-log',
  priority: 1,
  config: {
    http_endpoint: {
      type: 'url',
      required: true,
      check: checkEndpoint,
      redact: maskPath,
      example: 'http://logs.example.com/troop',
      help: '`http` or `https` URL of the receiver',
    },
    method: { type: 'string', default: 'POST', enum: ['POST', 'PUT', 'PATCH'], help: 'request method' },
    ...connectionFields,
  },
  open: (host) =>
    sendRecords(
      host,
      (config) => ({
        endpoint: config.http_endpoint,
        method: config.method,
        ...connectionTimes(config),
        headers: ['Host', new URL(config.http_endpoint).hostname, 'Content-Type', 'application/json'],
      }),
      (options) => new HttpSender(options, () => receiverTls(host)),
    ),
})

function checkEndpoint(value: Json): FieldVerdict {
  return /^https?:\/\//i.test(String(value)) ? undefined : { error: 'Supported protocols are HTTP and HTTPS' }
}

/** Keeps scheme and host only, for URLs with a secret in the path. */
function maskPath(url: Json): Json {
  const { protocol, host } = URL.parse(String(url)) ?? {}
  return host === undefined ? mask : `${protocol}//${host}/${mask}`
}
