// When a certificate ends, and from when on that is worth a warning.
import { X509Certificate } from 'node:crypto'

export interface Validity {
  readonly fromMs: number
  readonly toMs: number
}

/** Leaves time to order another certificate by hand. */
const warningMs = 14 * 24 * 60 * 60 * 1000
/** Short-lived certificates are renewed when a third of their life is left, so at a sixth the renewal has failed. */
const warningShare = 1 / 6

/** Reads the first certificate of a chain in PEM. Returns undefined if there is none. */
export function validityOf(pem: string): Validity | undefined {
  try {
    const { validFromDate, validToDate } = new X509Certificate(pem)
    return { fromMs: validFromDate.getTime(), toMs: validToDate.getTime() }
  } catch {
    return undefined
  }
}

/** Returns the warning about a certificate that has ended, or ends soon. */
export function describeEnd({ fromMs, toMs }: Validity, nowMs: number): string | undefined {
  if (toMs - nowMs > Math.min(warningMs, (toMs - fromMs) * warningShare)) return undefined
  const time = new Date(toMs).toISOString().replace('.000Z', 'Z')
  return toMs <= nowMs ? `the certificate has expired at ${time}` : `the certificate expires at ${time}`
}
