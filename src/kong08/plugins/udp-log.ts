// udp-log as in Kong 0.8 (kong/plugins/udp-log).
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { sendRecords } from '../../plugins/kit/logging/record-queues.ts'
import { UdpSender, udpOptions } from '../../plugins/kit/logging/udp-sender.ts'
import { hostField, portField, timeoutField } from './receiver-fields.ts'

export const udpLog = defineShippedPlugin({
  name: 'udp-log',
  priority: 1,
  traits: { plainFields: ['host'] },
  config: {
    host: { ...hostField, required: true },
    port: { ...portField, required: true, example: 5140 },
    timeout: timeoutField,
  },
  open: (host) => sendRecords(host, udpOptions, (options) => new UdpSender(options)),
})
