// Lets a model rewrite the service's response before the client gets it.
import { described, flag, record } from '../../../model/fields.ts'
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

export const aiResponseTransformer = defineShippedPlugin({
  name: 'ai-response-transformer',
  about: {
    group: 'Change requests and responses',
    purpose: "Uses a model to rewrite the service's response.",
    usualFields: commonTransformerFields,
  },
  priority: 768,
  traits: transformerTraits,
  schema: {
    fields: {
      ...forHttp,
      config: record({
        ...transformerFields,
        parse_llm_response_json_instructions: described(
          flag(false),
          "Parses the model's output as a JSON object with the `status`, `headers` and `body` of the response.",
        ),
      }),
    },
    entity_checks: transformerChecks,
    normalize: normalizeTransformer,
  },
  open: (host) => lazyPhases(async () => (await import('./phases.ts')).openPhases(host)),
})
