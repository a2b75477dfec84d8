// loggly as in Kong 0.8.
import type { Json } from '../../base/json.ts'
import { defineShippedPlugin } from '../../plugin-api/shipped.ts'
import { sendRecords } from '../../plugin-kit/logging/record-queues.ts'
import { syslogMessages } from '../../plugin-kit/logging/syslog-message.ts'
import { UdpSender, udpOptions } from '../../plugin-kit/logging/udp-sender.ts'
import { faultOfKey, structuredData } from '../../plugins/loggly/loggly.ts'
import type { FieldVerdict } from '../../tables/define.ts'
import { hostField, portField, severityFields, timeoutField } from './receiver-fields.ts'

export const loggly = defineShippedPlugin({
  name: 'loggly',
  priority: 1,
  config: {
    host: { ...hostField, default: 'logs-01.loggly.com' },
    port: { ...portField, default: 514 },
    key: {
      type: 'string',
      required: true,
      secret: true,
      check: checkKey,
      example: '01234567-89ab-cdef-0123-456789abcdef',
      help: 'customer token',
    },
    tags: { type: 'array', default: ['kong'], help: 'tags of each record' },
    ...severityFields,
    timeout: timeoutField,
  },
  open: (host) =>
    sendRecords(
      host,
      udpOptions,
      (options) => new UdpSender(options),
      (record, config) => syslogMessages(record, config, structuredData(config), host.clock),
    ),
})

function checkKey(value: Json): FieldVerdict {
  const key = String(value).trim()
  const error = faultOfKey(key)
  return error === undefined ? { value: key } : { error }
}
