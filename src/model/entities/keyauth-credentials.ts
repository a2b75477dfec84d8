import { credential, described, text } from '../fields.ts'
import { literalSecret } from '../formats.ts'
import type { Entity } from '../schema.ts'

/** Keys by which the key-auth plugin knows consumers. */
export const keyauthCredentials: Entity = {
  name: 'keyauth_credentials',
  key: 'key',
  paths: { all: 'key-auths', owned: 'key-auth' },
  expires: true,
  secrets: ['key'],
  lookups: ['key', 'id'],
  fields: {
    ...credential,
    key: described(
      text({ auto: true, required: false, unique: true, format: literalSecret }),
      'The API key, which clients send as `apikey` unless the plugin has other `key_names`. It is random if not set.',
    ),
  },
}
