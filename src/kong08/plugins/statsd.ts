// statsd as in Kong 0.8 (kong/plugins/statsd).

import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { sendRecords } from '../../plugins/kit/logging/record-queues.ts'
import { UdpSender, udpOptions } from '../../plugins/kit/logging/udp-sender.ts'
import { metricFields, metricLines, metricPacking } from './metric-lines.ts'

export const statsd = defineShippedPlugin({
  name: 'statsd',
  priority: 1,
  traits: { plainFields: ['host'] },
  config: metricFields,
  open: (host) =>
    sendRecords(
      host,
      udpOptions,
      (options) => new UdpSender(options, metricPacking),
      (record, { metrics }) => metricLines(record, metrics),
    ),
})
