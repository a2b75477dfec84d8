// Sends the record of each request over TCP, one JSON object per line.
import { flag, record, required, text } from '../../model/fields.ts'
import { customFields, recordText } from '../custom-fields.ts'
import { definePlugin } from '../plugin.ts'
import { connectionTimeFields, host, port } from '../receiver-fields.ts'
import { receiverTls } from '../receiver-tls.ts'
import { connectionTimes, receiverHost, sendRecords } from '../record-queues.ts'
import { forAllProtocols } from '../schema-fields.ts'
import { TcpSender } from './tcp-sender.ts'

export const tcpLog = definePlugin({
  name: 'tcp-log',
  priority: 7,
  schema: {
    fields: {
      ...forAllProtocols,
      config: record({
        ...{ host: host(required), port: port(required), ...connectionTimeFields },
        ...{ tls: flag(false), tls_sni: text() },
        ...customFields,
      }),
    },
  },
  open: (host) =>
    sendRecords(
      host,
      (config) => ({
        ...{
          host: receiverHost(config.host),
          port: config.port,
          lineEnd: '\n' as const,
          ...connectionTimes(config),
        },
        tls: config.tls ? { servername: config.tls_sni ?? undefined } : undefined,
      }),
      (options) =>
        new TcpSender({ ...options, tls: options.tls && { ...options.tls, ...receiverTls(host) } }),
      recordText,
    ),
})
