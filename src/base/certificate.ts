// Certificates in PEM, as the TLS library judges them.
import { X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { describeError } from './errors.ts'

/** Returns why TLS refuses a certificate or its chain, for example because a key is too short. */
export function whyTlsRefuses(certificate: string): string | undefined {
  try {
    createSecureContext({ cert: certificate })
    return undefined
  } catch (error) {
    return (error as { readonly reason?: string }).reason ?? describeError(error)
  }
}

/** Returns the id of the certificate's row, else its subject. */
export function certificateName({
  id,
  certificate,
}: {
  readonly id?: string
  readonly certificate: string
}): string {
  try {
    return id ?? new X509Certificate(certificate).subject.replaceAll('\n', ', ')
  } catch {
    return 'without valid PEM'
  }
}
