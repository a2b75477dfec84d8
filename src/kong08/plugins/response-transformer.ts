// response-transformer as in Kong 0.8 (kong/plugins/response-transformer): it cannot rename anything, and new
// JSON values are always strings.
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { transformResponses } from '../../plugins/shipped/response-transformer/response-edits.ts'
import { editFields, editsBy } from './edit-fields.ts'

export const responseTransformer = defineShippedPlugin({
  name: 'response-transformer',
  priority: 800,
  traits: { plainFields: ['remove'] },
  foresees: true,
  config: editFields({ headers: 'headers', json: 'members of a JSON object' }),
  phases: transformResponses(editsBy('headers', 'json')),
})
