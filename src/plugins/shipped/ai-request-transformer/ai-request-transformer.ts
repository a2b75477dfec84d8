// Lets a model rewrite the body of a request before the service gets it.
import { notForConsumers, record } from '../../../model/fields.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import {
  commonTransformerFields,
  normalizeTransformer,
  transformerChecks,
  transformerFields,
  transformerTraits,
} from '../../kit/ai/transformer-schema.ts'
import { lazyPhases } from '../../kit/lazy-phases.ts'
import { forHttp } from '../../kit/schema-fields.ts'

export const aiRequestTransformer = defineShippedPlugin({
  name: 'ai-request-transformer',
  about: {
    group: 'Change requests and responses',
    purpose: 'Uses a model to rewrite the request body.',
    usualFields: commonTransformerFields,
  },
  priority: 777,
  traits: transformerTraits,
  callsModel: true,
  schema: {
    fields: { ...forHttp, ...notForConsumers, config: record(transformerFields) },
    entity_checks: transformerChecks,
    normalize: normalizeTransformer,
  },
  open: (host) => lazyPhases(async () => (await import('./phases.ts')).openPhases(host)),
})
