// Rejects requests with a body above a limit.
import { described, flag, record, required, text } from '../../../model/fields.ts'
import { Refusal } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { forHttp } from '../../kit/schema-fields.ts'

const bytesPerUnit = { megabytes: 1024 * 1024, kilobytes: 1024, bytes: 1 } as const

const defaultSize = 128

export const requestSizeLimiting = defineShippedPlugin({
  name: 'request-size-limiting',
  about: { group: 'Limit', purpose: 'Rejects requests whose body is too large.' },
  priority: 951,
  traits: { role: 'refuses' },
  foresees: true,
  schema: {
    fields: {
      ...forHttp,
      config: record({
        allowed_payload_size: described(
          { type: 'integer', default: defaultSize },
          'The maximum body size, in `size_unit`.',
        ),
        size_unit: described(
          text({
            ...required,
            default: 'megabytes',
            one_of: ['megabytes', 'kilobytes', 'bytes'],
          }),
          'The unit of `allowed_payload_size`. A kilobyte is 1,024 bytes, and a megabyte is 1,048,576 bytes.',
        ),
        require_content_length: described(
          flag(false),
          'Rejects requests that have neither `Content-Length` nor `Transfer-Encoding`, even if they have no body.',
        ),
      }),
    },
  },
  phases: {
    access(request, { allowed_payload_size: size, size_unit, require_content_length }) {
      const { headers } = request.incoming
      if (require_content_length && !headers.has('content-length') && !headers.has('transfer-encoding'))
        throw new Refusal(411, 'A valid Content-Length header is required')
      return limitBody(request, (size ?? defaultSize) * bytesPerUnit[size_unit])
    },
  },
})

/**
 * Bodies without `Content-Length` are counted as they stream through.
 * @throws {Refusal}
 */
export function limitBody(request: PluginRequest, bytesMax: number, rejection = tooLarge): undefined {
  if (Number(request.headers.get('content-length') ?? 0) > bytesMax) throw rejection
  const { bodyLimit } = request
  if (!bodyLimit || bytesMax < bodyLimit.bytesMax) request.bodyLimit = { bytesMax, answer: rejection.answer }
}

/** The rejection closes the connection, which cannot be reused because the rest of the body is unread. */
export function sizeRejection(status: number): Refusal {
  return new Refusal(status, 'Request size limit exceeded', { Connection: 'close' })
}

const tooLarge = sizeRejection(413)
