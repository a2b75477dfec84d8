import { X509Certificate } from 'node:crypto'
import { whyTlsRefuses } from '../../base/net/certificate.ts'
import { certificate } from '../checks/formats.ts'
import { Fault } from '../fault.ts'
import { described, identity, required, text } from '../fields.ts'
import type { Entity } from '../schema.ts'

export const caCertificates: Entity = {
  name: 'ca_certificates',
  description:
    'The certificate of an authority. A service names the authorities that may have issued its own certificate.',
  plainFields: ['cert', 'cert_digest'],
  whole: true,
  fields: {
    ...identity,
    cert: described(
      text({ ...required, format: certificate, warn: warnOfRefusal }),
      'The certificate of the authority in PEM. It must be a single certificate that has not expired.',
    ),
    cert_digest: described(
      text({ unique: true }),
      'The SHA-256 of the certificate in hex. Troop computes it.',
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

function warnOfRefusal(pem: string, nowMs: number): string | undefined {
  const hasExpired = new X509Certificate(pem).validToDate.getTime() < nowMs
  const reason = hasExpired ? 'it has expired' : whyTlsRefuses(pem)
  return reason && `TLS refuses this authority (${reason}), so no certificate that it has signed is trusted`
}

/** SHA-256 in hex. */
function digestOf(pem: string): string {
  return new X509Certificate(pem).fingerprint256.replaceAll(':', '').toLowerCase()
}
