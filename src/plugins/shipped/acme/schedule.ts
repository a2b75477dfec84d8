// Decides when a certificate is renewed, and when a failed order is retried.
import { createHash, type X509Certificate } from 'node:crypto'
import type { Validity } from '../../../base/net/certificate.ts'
import { contentOf, oid } from '../../../base/net/der.ts'

/** The window that the issuer suggests for renewing a certificate (RFC 9773). */
export interface RenewalWindow extends Validity {
  /** The delay before the window is fetched again, or 0 if the issuer sent no `Retry-After`. */
  readonly recheckAfterMs: number
}

export interface Renewable extends Validity {
  readonly serial: string
}

const minuteMs = 60_000
const hourMs = 60 * minuteMs
export const dayMs = 24 * hourMs

/** Starting from this delay, doubling allows five failures per hour, which is Let's Encrypt's limit. */
const backoffMinMs = 2 * minuteMs
const backoffMaxMs = 6 * hourMs
/** Let's Encrypt's longest rate limit. A larger Retry-After is treated as a mistake. */
const retryAfterMaxMs = 7 * dayMs

export function renewalTimeMs(
  certificate: Renewable,
  thresholdDays: number,
  suggested?: RenewalWindow,
): number {
  const lifetimeMs = certificate.toMs - certificate.fromMs
  if (suggested) {
    // The serial number replaces randomness, so that every check on every node picks the same time in the
    // window.
    const share = createHash('sha256').update(certificate.serial).digest().readUInt32BE() / 2 ** 32
    // The last sixth of the lifetime is left for retries, even if the issuer suggests a later time.
    return Math.min(
      suggested.fromMs + share * (suggested.toMs - suggested.fromMs),
      certificate.toMs - lifetimeMs / 6,
    )
  }
  // A third of the lifetime is left for retries, or half of a short lifetime. `thresholdDays` counts for at
  // most half, since a certificate of six days would otherwise be renewed all the time.
  const leftMs = lifetimeMs < 10 * dayMs ? lifetimeMs / 2 : Math.max(lifetimeMs / 3, thresholdDays * dayMs)
  return certificate.toMs - Math.min(leftMs, lifetimeMs / 2)
}

/**
 * The suggested window can change, for example before a revocation, so it is fetched again (RFC 9773, 4.3).
 */
export function nextCheckMs(nowMs: number, renewalMs: number, suggested?: RenewalWindow): number {
  return Math.min(renewalMs, nowMs + clamp(suggested?.recheckAfterMs || 6 * hourMs, minuteMs, dayMs))
}

/**
 * The first check of a new certificate is delayed, so that neither a wrong suggested window nor a wrong clock
 * causes a stream of orders.
 */
export function firstCheckMs(nowMs: number, { fromMs, toMs }: Validity): number {
  return nowMs + clamp((toMs - fromMs) / 4, minuteMs, hourMs)
}

/** @param failures  the number of consecutive failures, starting at 1 */
export function backoffMs(failures: number, firstMinutes: number, retryAfterMs: number): number {
  const firstMs = clamp(firstMinutes * minuteMs, backoffMinMs, retryAfterMaxMs)
  const exponentialMs = Math.min(firstMs * 2 ** (failures - 1), Math.max(firstMs, backoffMaxMs))
  return Math.max(exponentialMs, Math.min(retryAfterMs, retryAfterMaxMs))
}

/**
 * Returns the issuer's id for a certificate (RFC 9773, 4.1), or undefined if the certificate has no Authority
 * Key Identifier.
 */
export function certificateId({ raw, serialNumber }: X509Certificate): string | undefined {
  const extension = oid('2.5.29.35')
  const at = raw.indexOf(extension)
  const keyId = contentOf(0x80, contentOf(0x30, contentOf(0x04, raw.subarray(at + extension.length))))
  if (at < 0 || !keyId) return undefined
  // In DER, a zero byte keeps the number positive.
  const serial = Buffer.from(serialNumber.replace(/^(?=[89A-F])/, '00'), 'hex')
  return `${keyId.toString('base64url')}.${serial.toString('base64url')}`
}

export function clamp(value: number, min: number, max: number): number {
  return Math.min(Math.max(value, min), max)
}
