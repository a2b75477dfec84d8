// datadog as in Kong 0.8 (kong/plugins/datadog), plus support for tags.
import type { Json } from '../../base/json.ts'
import type { FieldVerdict } from '../../model/tables/define.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { sendRecords } from '../../plugins/kit/logging/record-queues.ts'
import { UdpSender, udpOptions } from '../../plugins/kit/logging/udp-sender.ts'
import { metricFields, metricLines, metricPacking } from './metric-lines.ts'

export const datadog = defineShippedPlugin({
  name: 'datadog',
  priority: 1,
  traits: { plainFields: ['host', 'tags'] },
  config: {
    ...metricFields,
    tags: {
      type: 'array',
      check: checkTags,
      example: ['env:production'],
      help: 'tags added to every metric, each as `name` or `name:value`',
    },
  },
  open: (host) =>
    sendRecords(
      host,
      udpOptions,
      (options) => new UdpSender(options, metricPacking),
      (record, { metrics, ...config }) => {
        const tags = [config.tags ?? []].flat()
        const tagSuffix = tags.length === 0 ? '' : `|#${tags.join(',')}`
        return metricLines(record, metrics).map((line) => line + tagSuffix)
      },
    ),
})

/** Rejects tags that contain the protocol's separators. */
function checkTags(value: Json): FieldVerdict {
  const wrong = [value].flat().find((tag) => /[\s,|#]/.test(String(tag)))
  if (wrong === undefined) return undefined
  return { error: `tags must not contain spaces or , | #: got '${wrong}'` }
}
