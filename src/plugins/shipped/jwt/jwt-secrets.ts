import { publicKey } from '../../../model/checks/formats.ts'
import { credential, described, sharedSecret, text, when } from '../../../model/fields.ts'
import { LuaPattern } from '../../../model/regex/lua-pattern.ts'
import type { Entity } from '../../../model/schema.ts'

const algorithms = [
  'HS256',
  'HS384',
  'HS512',
  'RS256',
  'RS384',
  'RS512',
  'ES256',
  'ES384',
  'ES512',
  'PS256',
  'PS384',
  'PS512',
  'EdDSA',
] as const

/**
 * The algorithms whose credentials are invalid without a public key. ES256 and similar ones need a key too,
 * but Kong accepts such credentials without one, and then rejects all their tokens.
 */
const algorithmsRequiringKey = ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512', 'EdDSA']

export const jwtSecrets: Entity = {
  name: 'jwt_secrets',
  description: "A secret or public key that the jwt plugin uses to verify a consumer's tokens.",
  plainFields: ['key', 'rsa_public_key'],
  key: 'key',
  paths: { all: 'jwts', owned: 'jwt' },
  secrets: ['secret'],
  lookups: ['key', 'id'],
  fields: {
    ...credential,
    key: described(
      text({ auto: true, required: false, unique: true }),
      'The value that identifies this credential in tokens, usually in the `iss` claim. If not set, a random value is generated.',
    ),
    secret: described(
      sharedSecret,
      'The secret for the HS algorithms, or a reference such as `{vault://env/name}`. If not set, a random value is generated.',
    ),
    rsa_public_key: described(
      text({ mayHoldKey: true }),
      'The public key in PEM format, for all algorithms except the HS ones.',
    ),
    algorithm: described(
      text({ default: 'HS256', one_of: algorithms }),
      'The algorithm that tokens must be signed with.',
    ),
  },
  entity_checks: [
    when(
      'algorithm',
      { match_any: { patterns: algorithmsRequiringKey.map((name) => new LuaPattern(`^${name}$`)) } },
      'rsa_public_key',
      { required: true, format: publicKey },
    ),
  ],
}
