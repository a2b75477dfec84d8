// Encrypts values so that only the holders of a key can read or create them.
import { createCipheriv, createDecipheriv } from 'node:crypto'
import { tryParseExact } from '../../../base/parsing/exact-json.ts'
import type { Random } from '../../../base/random.ts'

const cipher = 'aes-256-gcm'
const nonceBytes = 12
const tagBytes = 16

/**
 * @param key      32 bytes
 * @param purpose  separates values under the same key, so that one cannot be substituted for another
 */
export function sealJson(value: object, key: Buffer, purpose: string, random: Random): string {
  const nonce = Buffer.from(random.hex(nonceBytes), 'hex')
  const encryption = createCipheriv(cipher, key, nonce).setAAD(Buffer.from(purpose))
  const parts = [
    nonce,
    encryption.update(JSON.stringify(value), 'utf8'),
    encryption.final(),
    encryption.getAuthTag(),
  ]
  return Buffer.concat(parts).toString('base64url')
}

/** Returns undefined for anything that `sealJson` has not produced. */
export function unsealJson<Value>(text: string, key: Buffer, purpose: string): Value | undefined {
  const bytes = Buffer.from(text, 'base64url')
  if (bytes.length <= nonceBytes + tagBytes) return undefined
  const decipher = createDecipheriv(cipher, key, bytes.subarray(0, nonceBytes), { authTagLength: tagBytes })
    .setAAD(Buffer.from(purpose))
    .setAuthTag(bytes.subarray(-tagBytes))
  try {
    return tryParseExact(
      decipher.update(bytes.subarray(nonceBytes, -tagBytes), undefined, 'utf8') + decipher.final('utf8'),
    ) as Value
  } catch {
    return undefined
  }
}
