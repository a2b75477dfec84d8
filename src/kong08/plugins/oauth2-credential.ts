import type { Json } from '../../base/json.ts'
import { redirectUri } from '../../model/checks/formats.ts'
import { commonFields, consumerField, defineEntity, type FieldVerdict } from '../../model/tables/define.ts'

/** A client application of a consumer. */
export const oauth2Credential = defineEntity({
  name: 'oauth2_credentials',
  fields: {
    ...commonFields,
    consumer_id: consumerField,
    name: { type: 'string', required: true, help: 'display name' },
    client_id: {
      type: 'string',
      default: ({ random }) => random.hex(16),
      help: 'unique',
    },
    client_secret: {
      type: 'string',
      default: ({ random }) => random.hex(16),
      secret: true,
      help: 'unique',
    },
    redirect_uri: {
      type: 'array',
      required: true,
      example: ['https://app.example.com/callback'],
      check: checkUris,
      help: 'URIs to which users may be redirected; the first one is the default',
    },
  },
  // Two prefixes: a chosen client_id can equal the ID of another row.
  lookups: [
    { prefix: 'oauth2_credentials', by: ['client_id'] },
    { prefix: 'oauth2_credentials_by_id', by: ['id'] },
  ],
  owner: { column: 'consumer_id', path: 'oauth2', wrongId: 'message' },
  collection: { path: 'oauth2', listOnly: true },
})

function checkUris(value: Json): FieldVerdict {
  const uris = value as readonly string[]
  if (uris.length === 0) return { error: 'at least one URI is required' }
  const problem = uris.map(redirectUri).find((found) => found !== undefined)
  return problem && { error: String(problem.values[0]) }
}
