import { commonFields, consumerField, defineEntity } from '../../model/tables/define.ts'
import { trimToken } from './shared-fields.ts'

/** API key of a consumer. */
export const keyauthCredential = defineEntity({
  name: 'keyauth_credentials',
  fields: {
    ...commonFields,
    consumer_id: consumerField,
    key: {
      type: 'string',
      default: ({ random }) => random.hex(16),
      secret: true,
      check: trimToken,
      help: 'unique; 32 random hex digits if not set',
    },
  },
  lookups: [{ prefix: 'keyauth_credentials', by: ['key'] }],
  owner: { column: 'consumer_id', path: 'key-auth' },
})
