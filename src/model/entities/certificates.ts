import { createPrivateKey, X509Certificate } from 'node:crypto'
import type { Json, Row } from '../../base/json.ts'
import { tlsRejectionReason } from '../../base/net/certificate.ts'
import type { PemPair } from '../../base/vault-files.ts'
import { certificate, isVaultReference, privateKey } from '../checks/formats.ts'
import { Fault } from '../fault.ts'
import { described, identity, list, optional, required, sni, text } from '../fields.ts'
import type { Entity, EntityCheck } from '../schema.ts'

const cert = text({ mayHoldKey: true, referenceable: true, format: certificate, warn: warnIfTlsRejects })
const key = text({ referenceable: true, encrypted: true, format: privateKey })

/**
 * Marks the certificates and server names that the acme plugin has created, as in Kong
 * (kong/plugins/acme/client.lua).
 */
export const acmeTag = 'managed-by-acme'

/** The fields that have a certificate and its key. */
export const pairFields = [
  ['cert', 'key'],
  ['cert_alt', 'key_alt'],
] as const

export const certificates: Entity = {
  name: 'certificates',
  plainFields: ['cert', 'cert_alt', 'snis'],
  issuedTag: acmeTag,
  description:
    'A certificate and its private key. Troop presents it to clients that request one of its server names, or to a service that requires a client certificate.',
  whole: true,
  fields: {
    ...identity,
    cert: described(
      { ...cert, ...required },
      'The certificate in PEM format, followed by its intermediate certificates, or a reference such as `{vault://env/name}`.',
    ),
    key: described(
      { ...key, ...required },
      'The private key for `cert` in PEM format, or a reference such as `{vault://env/name}`.',
    ),
    cert_alt: described(
      { ...cert, ...optional },
      'A second certificate with a different key type, such as ECDSA alongside RSA.',
    ),
    key_alt: described({ ...key, ...optional }, 'The private key for `cert_alt`.'),
    snis: described(
      list(sni, { ...optional, transient: true, check: findRepeated }),
      'The server names that this certificate is served for. A `*` at either end matches one label.',
    ),
  },
  entity_checks: [
    { mutually_required: ['cert_alt', 'key_alt'] },
    keyPair('cert', 'key'),
    keyPair('cert_alt', 'key_alt'),
    {
      custom_entity_check: { field_sources: ['cert', 'cert_alt'] },
      check: ({ cert, cert_alt }) =>
        isPem(cert) && isPem(cert_alt) && keyType(cert) === keyType(cert_alt)
          ? new Fault('same-key-type')
          : undefined,
    },
  ],
}

/** Also false if one of the strings is not PEM. */
export function isKeyPair([cert, key]: PemPair): boolean {
  try {
    return new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))
  } catch {
    return false
  }
}

function warnIfTlsRejects(pem: string): string | undefined {
  const reason = tlsRejectionReason(pem)
  return reason && `TLS rejects this certificate (${reason}), so every connection that uses it fails`
}

function findRepeated(names: readonly string[]): Fault | undefined {
  const repeated = names.find((name, at) => names.indexOf(name) < at)
  return repeated === undefined ? undefined : new Fault('sni-repeated', repeated)
}

function keyPair(certField: string, keyField: string): EntityCheck {
  return {
    custom_entity_check: { field_sources: [certField, keyField] },
    check({ [certField]: cert, [keyField]: key }: Row) {
      if (!isPem(cert) || !isPem(key)) return undefined
      return isKeyPair([cert, key]) ? undefined : new Fault('key-pair')
    },
  }
}

function keyType(cert: string): string | undefined {
  return new X509Certificate(cert).publicKey.asymmetricKeyType
}

/** False for a vault reference, whose value is not available here. */
function isPem(value: Json | undefined): value is string {
  return typeof value === 'string' && !isVaultReference(value)
}
