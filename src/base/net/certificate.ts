// Helpers for PEM certificates: whether the TLS library accepts them, their names, and when they expire.
import { X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { describeError } from '../errors.ts'

/** Returns why TLS rejects a certificate or its chain, for example because a key is too short. */
export function tlsRejectionReason(certificate: string): string | undefined {
  try {
    createSecureContext({ cert: certificate })
    return undefined
  } catch (error) {
    return (error as { readonly reason?: string }).reason ?? describeError(error)
  }
}

/**
 * Parses a DER certificate by wrapping it as PEM. node:crypto first searches any input for PEM, so with raw
 * DER it could find another certificate embedded in an extension.
 */
export function certificateOfDer(der: Buffer): X509Certificate {
  return new X509Certificate(
    `-----BEGIN CERTIFICATE-----\n${der.toString('base64')}\n-----END CERTIFICATE-----\n`,
  )
}

/** Returns the id of the certificate's row, else its subject. */
export function certificateName({
  id,
  certificate,
}: {
  readonly id?: string
  readonly certificate: string
}): string {
  // A certificate that has only alternative names has no subject.
  return id ?? readCertificate(certificate)?.subject?.replaceAll('\n', ', ') ?? 'without valid PEM'
}

export interface Validity {
  readonly fromMs: number
  readonly toMs: number
}

/** Leaves time to order another certificate by hand. */
const defaultWarningMs = 14 * 24 * 60 * 60 * 1000
/**
 * Short-lived certificates are renewed when a third of their lifetime is left, so at a sixth the renewal has
 * failed.
 */
const warningShare = 1 / 6

/** Reads the first certificate of a chain in PEM. Returns undefined if there is none. */
export function validityOf(pem: string): Validity | undefined {
  const read = readCertificate(pem)
  return read && { fromMs: read.validFromDate.getTime(), toMs: read.validToDate.getTime() }
}

/** Returns the warning about a certificate that has expired or expires soon. */
export function describeExpiry(
  { fromMs, toMs }: Validity,
  nowMs: number,
  warningMs = defaultWarningMs,
): string | undefined {
  if (toMs - nowMs > Math.min(warningMs, (toMs - fromMs) * warningShare)) return undefined
  const time = new Date(toMs).toISOString().replace('.000Z', 'Z')
  return toMs <= nowMs ? `the certificate expired at ${time}` : `the certificate expires at ${time}`
}

/** Returns the first certificate of a chain, or undefined if the text has none. */
function readCertificate(pem: string): X509Certificate | undefined {
  try {
    return new X509Certificate(pem)
  } catch {
    return undefined
  }
}

/** Checks the signature too, since a new authority may have the name of the old one. */
export function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey)
}
