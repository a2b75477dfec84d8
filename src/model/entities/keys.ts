import { createPrivateKey, createPublicKey, type JsonWebKey, type KeyObject } from 'node:crypto'
import { type Json, type Row, tryParseObject } from '../../base/json.ts'
import { isVaultReference } from '../checks/formats.ts'
import { Fault } from '../fault.ts'
import { described, identity, optional, record, required, text, to } from '../fields.ts'
import type { Entity } from '../schema.ts'

export const keys: Entity = {
  name: 'keys',
  description:
    'A cryptographic key, as a JSON Web Key or in PEM. The acme plugin can take the key of its account from here.',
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
    name: described(text({ ...optional, unique: true }), 'A name that addresses the key in place of its id.'),
    kid: described(
      text({ ...required, unique: false }),
      'The identifier of the key within its set. With `jwk`, it must equal the `kid` there.',
    ),
    jwk: described(
      text({ referenceable: true, encrypted: true, format: validateJwk }),
      'The key as the text of a JSON Web Key. A key needs either this or `pem`.',
    ),
    pem: record(
      {
        private_key: described(
          text({ ...optional, referenceable: true, encrypted: true }),
          'The private key in PEM.',
        ),
        public_key: described(text({ ...optional, referenceable: true }), 'The public key in PEM.'),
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
  const key = jwk && keyOr(() => createPublicKey({ key: jwk as JsonWebKey, format: 'jwk' }))
  return key ? undefined : new Fault('jwk')
}

function validatePair({ public_key, private_key }: Row): Fault | undefined {
  if (isVaultReference(public_key ?? null) || isVaultReference(private_key ?? null)) return undefined
  const load = (pem: Json | undefined, create: (pem: string) => KeyObject) =>
    typeof pem === 'string' ? keyOr(() => create(pem)) : null
  // Node would take a private key or a certificate for a public key as well.
  const shown = load(public_key, (pem) => createPublicKey(/BEGIN (?:\w+ )?PUBLIC KEY/.test(pem) ? pem : ''))
  if (shown === undefined) return new Fault('pem', 'public')
  const hidden = load(private_key, createPrivateKey)
  if (hidden === undefined) return new Fault('pem', 'private')
  if (!shown || !hidden || createPublicKey(hidden).equals(shown)) return undefined
  return new Fault('pem-pair')
}

function keyOr(create: () => KeyObject): KeyObject | undefined {
  try {
    return create()
  } catch {
    return undefined
  }
}
