// request-size-limiting for APIs. The limit is always in MiB, whereas Kong 0.8 counts 100,000 bytes per unit
// (kong/plugins/request-size-limiting/handler.lua).
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import {
  limitBody,
  sizeRejection,
} from '../../plugins/shipped/request-size-limiting/request-size-limiting.ts'

const bytesPerMebibyte = 1024 * 1024

/** Kong responds with 417 to clients that wait for permission to send the body. */
const expectationFailed = sizeRejection(417)

export const requestSizeLimiting = defineShippedPlugin({
  name: 'request-size-limiting',
  priority: 950,
  foresees: true,
  config: {
    allowed_payload_size: {
      type: 'number',
      default: 128,
      help: 'maximum body size in MiB; may be a fraction',
    },
  },
  phases: {
    access(request, config) {
      // Any `Expect` is `100-continue`: the gateway rejects other values (RFC 9110, 10.1.1).
      const rejection = request.incoming.headers.has('expect') ? expectationFailed : undefined
      return limitBody(request, Number(config.allowed_payload_size) * bytesPerMebibyte, rejection)
    },
  },
})
