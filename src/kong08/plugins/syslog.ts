// syslog as in Kong 0.8 (kong/plugins/syslog), plus fields for a server's address.
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { sendRecords } from '../../plugins/kit/logging/record-queues.ts'
import { syslogMessages } from '../../plugins/kit/logging/syslog-message.ts'
import { UdpSender, udpOptions } from '../../plugins/kit/logging/udp-sender.ts'
import { hostField, portField, severityFields, timeoutField } from './receiver-fields.ts'

/** Node can't write to the datagram socket /dev/log, so the default is the UDP port (RFC 5426). */
const local = { host: '127.0.0.1', port: 514, timeout: timeoutField.default }

export const syslog = defineShippedPlugin({
  name: 'syslog',
  priority: 1,
  traits: { plainFields: ['host'] },
  config: {
    ...severityFields,
    host: { ...hostField, help: `host name or address of the server; \`${local.host}\` if not set` },
    port: { ...portField, help: `port of the server; \`${local.port}\` if not set` },
  },
  open: (host) =>
    sendRecords(
      host,
      (config) => udpOptions({ ...local, ...config }),
      (options) => new UdpSender(options),
      (record, config) => syslogMessages(record, config, '-', host.clock),
    ),
})
