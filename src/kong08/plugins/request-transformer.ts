// request-transformer as in Kong 0.8 (kong/plugins/request-transformer): it has no templates, and can neither
// rename anything nor change the method.
import { andThen } from '../../plugins/api/plugin.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { editBody } from '../../plugins/shipped/request-transformer/body-edits.ts'
import {
  editHeaders,
  editQuery,
  editsHeaders,
  sentSecretNames,
} from '../../plugins/shipped/request-transformer/request-edits.ts'
import { editFields, editsBy } from './edit-fields.ts'

export const requestTransformer = defineShippedPlugin({
  name: 'request-transformer',
  priority: 800,
  traits: { plainFields: ['remove'], guardsHeaders: editsHeaders, sentSecretNames },
  foresees: true,
  config: editFields({
    headers: 'headers, including `Host`',
    querystring: 'query string parameters',
    body: 'form parameters, multipart form parts, or JSON object members',
  }),
  phases: {
    access(request, config) {
      const { headers, querystring, body } = editsFor(config)
      return andThen(editBody(request, body), () => {
        editHeaders(request, headers)
        editQuery(request, querystring, false)
        return undefined
      })
    },
  },
})

const editsFor = editsBy('headers', 'querystring', 'body')
