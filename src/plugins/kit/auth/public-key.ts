// Public keys of credentials: PEM, or base64 of PEM.
import { createPublicKey, type KeyObject } from 'node:crypto'

export function pemOf(text: string): Buffer {
  return Buffer.from(text, text.includes('-----BEGIN ') ? 'utf8' : 'base64')
}

/** @returns the key with its type, or curve for EC keys; undefined for an invalid key */
export function readPublicKey(pem: Buffer): { readonly key: KeyObject; readonly kind: string } | undefined {
  try {
    const key = createPublicKey(pem)
    const { asymmetricKeyType: type, asymmetricKeyDetails: details } = key
    return { key, kind: String(type === 'ec' ? details?.namedCurve : type) }
  } catch {
    return undefined
  }
}
