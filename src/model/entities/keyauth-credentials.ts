import { credential, text } from '../fields.ts'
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
  fields: { ...credential, key: text({ auto: true, required: false, unique: true, format: literalSecret }) },
}
