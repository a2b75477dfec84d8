// correlation-id as in Kong 0.8 (kong/plugins/correlation-id): it runs last, so rejected requests have no ID.

import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { createIdPhases } from '../../plugins/shipped/correlation-id/correlation-id.ts'
import { checkHeaderName } from './shared-fields.ts'

export const correlationId = defineShippedPlugin({
  name: 'correlation-id',
  traits: { plainFields: ['header_name'] },
  foresees: true,
  config: {
    header_name: {
      type: 'string',
      default: 'Kong-Request-ID',
      check: checkHeaderName,
      help: 'header that holds the ID',
    },
    generator: {
      type: 'string',
      default: 'uuid#counter',
      enum: ['uuid', 'uuid#counter'],
      help: '`uuid`: a UUID per request; `uuid#counter`: a UUID per worker thread and a request number',
    },
    echo_downstream: { type: 'boolean', default: false, help: 'send the ID to the client as well' },
  },
  open: createIdPhases,
})
