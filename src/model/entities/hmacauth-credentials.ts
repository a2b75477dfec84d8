import { credential, required, sharedSecret, text } from '../fields.ts'
import type { Entity } from '../schema.ts'

/** Secrets by which the hmac-auth plugin checks the signatures of consumers. */
export const hmacauthCredentials: Entity = {
  name: 'hmacauth_credentials',
  key: 'username',
  paths: { all: 'hmac-auths', owned: 'hmac-auth' },
  secrets: ['secret'],
  lookups: ['username', 'id'],
  fields: {
    ...credential,
    username: text({ ...required, unique: true }),
    secret: sharedSecret,
  },
}
