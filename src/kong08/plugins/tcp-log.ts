// tcp-log as in Kong 0.8 (kong/plugins/tcp-log): lines end in CRLF.
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { connectionTimes, sendRecords } from '../../plugins/kit/logging/record-queues.ts'
import { TcpSender } from '../../plugins/kit/logging/tcp-sender.ts'
import { connectionFields, hostField, portField } from './receiver-fields.ts'

export const tcpLog = defineShippedPlugin({
  name: 'tcp-log',
  traits: { plainFields: ['host'] },
  config: {
    host: { ...hostField, required: true },
    port: { ...portField, required: true, example: 5140 },
    ...connectionFields,
  },
  open: (host) =>
    sendRecords(
      host,
      (config) => ({
        host: config.host,
        port: config.port,
        lineEnd: '\r\n' as const,
        ...connectionTimes(config),
      }),
      (options) => new TcpSender(options),
    ),
})
