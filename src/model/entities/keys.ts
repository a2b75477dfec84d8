import { createPrivateKey, createPublicKey, type JsonWebKey, type KeyObject } from 'node:crypto'
import { type Json, type Row, tryParseObject } from '../../base/json.ts'
import { isVaultReference } from '../checks/formats.ts'
import { Fault } from '../fault.ts'
import { described, identity, optional, record, required, text, to } from '../fields.ts'
import type { Entity } from '../schema.ts'

export const keys: Entity = {
  name: 'keys',
  description:
    'A cryptographic key, in JSON Web Key or PEM format. The acme plugin can use one as its account key.',
  plainFields: ['kid'],
  key: 'name',
  uniqueTogether: [['set', 'kid']],
  secrets: ['pem'],
  fields: {
    ...identity,
    set: described(
      to('key_sets', { ...optional, on_delete: 'cascade' }),
      'The key set that the key belongs to.',
    ),
    name: described(text({ ...optional, unique: true }), "A name that you can use instead of the key's id."),
    kid: described(
      text({ ...required, unique: false }),
      "The key's identifier within its set. If `jwk` is set, this must match its `kid`.",
    ),
    jwk: described(
      text({ referenceable: true, encrypted: true, format: validateJwk }),
      'The key as a JSON Web Key string. Either this or `pem` is required.',
    ),
    pem: record(
      {
        private_key: described(
          text({ ...optional, referenceable: true, encrypted: true }),
          'The private key in PEM format.',
        ),
        public_key: described(text({ ...optional, referenceable: true }), 'The public key in PEM format.'),
      },
      {
        ...optional,
        entity_checks: [{ at_least_one_of: ['private_key', 'public_key'] }],
        check: validatePair,
      },
    ),
  },
  entity_checks: [
    { mutually_exclusive: ['jwk', 'pem'] },
    { at_least_one_of: ['jwk', 'pem'] },
    {
      custom_entity_check: { field_sources: ['jwk', 'pem', 'kid'] },
      check: ({ jwk = null, kid }) =>
        jwk === null || isVaultReference(jwk) || tryParseObject(jwk as string)?.kid === kid
          ? undefined
          : new Fault('jwk-kid'),
    },
  ],
}

function validateJwk(text: string): Fault | undefined {
  const jwk = tryParseObject(text)
  const key = jwk && tryCreateKey(() => createPublicKey({ key: jwk as JsonWebKey, format: 'jwk' }))
  return key ? undefined : new Fault('jwk')
}

function validatePair({ public_key, private_key }: Row): Fault | undefined {
  if (isVaultReference(public_key ?? null) || isVaultReference(private_key ?? null)) return undefined
  const load = (pem: Json | undefined, create: (pem: string) => KeyObject) =>
    typeof pem === 'string' ? tryCreateKey(() => create(pem)) : null
  // Node would accept a private key or a certificate as a public key as well.
  const publicKey = load(public_key, (pem) =>
    createPublicKey(/BEGIN (?:\w+ )?PUBLIC KEY/.test(pem) ? pem : ''),
  )
  if (publicKey === undefined) return new Fault('pem', 'public')
  const privateKey = load(private_key, createPrivateKey)
  if (privateKey === undefined) return new Fault('pem', 'private')
  if (!publicKey || !privateKey || createPublicKey(privateKey).equals(publicKey)) return undefined
  return new Fault('pem-pair')
}

function tryCreateKey(create: () => KeyObject): KeyObject | undefined {
  try {
    return create()
  } catch {
    return undefined
  }
}
