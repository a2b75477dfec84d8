import { credential, described, required, sharedSecret, text } from '../../../model/fields.ts'
import type { Entity } from '../../../model/schema.ts'

export const hmacauthCredentials: Entity = {
  name: 'hmacauth_credentials',
  description: 'A name and a secret, by which the hmac-auth plugin checks the signatures of a consumer.',
  plainFields: [],
  key: 'username',
  paths: { all: 'hmac-auths', owned: 'hmac-auth' },
  secrets: ['secret'],
  lookups: ['username', 'id'],
  fields: {
    ...credential,
    username: described(
      text({ ...required, unique: true }),
      'The name by which signatures refer to this credential.',
    ),
    secret: described(
      sharedSecret,
      'The secret that the client signs with, or a reference such as `{vault://env/name}`. It is random if not set.',
    ),
  },
}
