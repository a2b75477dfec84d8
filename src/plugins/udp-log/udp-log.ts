// Sends the record of each request as a UDP datagram with one JSON object.
import { record, required } from '../../model/fields.ts'
import { customFields, recordText } from '../custom-fields.ts'
import { definePlugin } from '../plugin.ts'
import { host, port, timeout } from '../receiver-fields.ts'
import { sendRecords } from '../record-queues.ts'
import { forAllProtocols } from '../schema-fields.ts'
import { UdpSender, udpOptions } from '../udp-sender.ts'

export const udpLog = definePlugin({
  name: 'udp-log',
  priority: 8,
  schema: {
    fields: {
      ...forAllProtocols,
      config: record({ host: host(required), port: port(required), timeout, ...customFields }),
    },
  },
  open: (host) =>
    sendRecords(
      host,
      (config) => udpOptions(config),
      (options) => new UdpSender(options),
      recordText,
    ),
})
