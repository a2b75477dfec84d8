// statsd as in Kong 0.8.

import { defineShippedPlugin } from '../../plugin-api/shipped.ts'
import { sendRecords } from '../../plugin-kit/logging/record-queues.ts'
import { UdpSender, udpOptions } from '../../plugin-kit/logging/udp-sender.ts'
import { metricFields, metricLines, metricPacking } from './metric-lines.ts'

export const statsd = defineShippedPlugin({
  name: 'statsd',
  priority: 1,
  config: metricFields,
  open: (host) =>
    sendRecords(
      host,
      udpOptions,
      (options) => new UdpSender(options, metricPacking),
      (record, { metrics }) => metricLines(record, metrics),
    ),
})
