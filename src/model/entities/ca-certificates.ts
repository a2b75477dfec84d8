import { X509Certificate } from 'node:crypto'
import { tlsRejectionReason } from '../../base/net/certificate.ts'
import { certificate } from '../checks/formats.ts'
import { Fault } from '../fault.ts'
import { described, identity, required, text } from '../fields.ts'
import type { Entity } from '../schema.ts'

export const caCertificates: Entity = {
  name: 'ca_certificates',
  description:
    'A certificate authority (CA) certificate. A service lists the CAs that are trusted to issue its certificate.',
  plainFields: ['cert', 'cert_digest'],
  whole: true,
  fields: {
    ...identity,
    cert: described(
      text({ ...required, format: certificate, warn: warnIfTlsRejects }),
      'The CA certificate in PEM format. It must be a single certificate that has not expired.',
    ),
    cert_digest: described(
      text({ unique: true }),
      "The certificate's SHA-256 digest in hex, computed by Troop.",
    ),
  },
  entity_checks: [
    {
      custom_entity_check: { field_sources: ['cert'] },
      check: ({ cert }, nowMs) => validateAuthority(cert as string, nowMs),
    },
  ],
  normalize: (row) => ({ ...row, cert_digest: digestOf(row.cert as string) }),
}

function validateAuthority(pem: string, nowMs: number): Fault | undefined {
  if (pem.split('-----BEGIN').length > 2) return new Fault('several-certificates')
  const { validToDate, ca } = new X509Certificate(pem)
  if (validToDate.getTime() < nowMs) return new Fault('certificate-expired')
  return ca ? undefined : new Fault('no-authority')
}

function warnIfTlsRejects(pem: string, nowMs: number): string | undefined {
  const hasExpired = new X509Certificate(pem).validToDate.getTime() < nowMs
  const reason = hasExpired ? 'it has expired' : tlsRejectionReason(pem)
  return reason && `TLS rejects this CA (${reason}), so no certificate signed by it is trusted`
}

/** SHA-256 in hex. */
function digestOf(pem: string): string {
  return new X509Certificate(pem).fingerprint256.replaceAll(':', '').toLowerCase()
}
