// Sends metrics of each request to a statsd server.
import { record } from '../../model/fields.ts'
import { definePlugin } from '../plugin.ts'
import { queueOptions } from '../queue-fields.ts'
import { connectionTimes, sendRecords } from '../record-queues.ts'
import { forAllProtocols } from '../schema-fields.ts'
import { TcpSender } from '../tcp-log/tcp-sender.ts'
import { UdpSender, udpOptions } from '../udp-sender.ts'
import { metricsOf, statsdFields, statsdLines } from './lines.ts'
import { framePacking } from './metric.ts'

export const statsd = definePlugin({
  name: 'statsd',
  priority: 11,
  schema: { fields: { ...forAllProtocols, config: record(statsdFields) } },
  open: (host) =>
    sendRecords(
      host,
      (config) => ({
        ...udpOptions({ host: config.host ?? 'localhost', port: config.port ?? 8125 }),
        isTcp: config.use_tcp === true,
        charsAtOnce: config.udp_packet_size || framePacking.charsAtOnce,
        queue: queueOptions(config, metricsOf(config).length),
      }),
      ({ isTcp, charsAtOnce, ...options }) => {
        if (isTcp) return new TcpSender({ ...options, ...connectionTimes({}), lineEnd: '\n' })
        return new UdpSender(options, { ...framePacking, charsAtOnce })
      },
      (record, config) => statsdLines(record, config, host.random),
    ),
})
