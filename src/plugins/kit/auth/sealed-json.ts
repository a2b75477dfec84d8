// Encrypts values so that only the holders of a key can read or make them.
import { createCipheriv, createDecipheriv } from 'node:crypto'
import { tryParseExact } from '../../../base/parsing/exact-json.ts'
import type { Random } from '../../../base/random.ts'

const cipher = 'aes-256-gcm'
const nonceBytes = 12
const tagBytes = 16

/**
 * @param key      32 bytes
 * @param purpose  tells apart values of the same key that must not stand for each other
 */
export function sealJson(value: object, key: Buffer, purpose: string, random: Random): string {
  const nonce = Buffer.from(random.hex(nonceBytes), 'hex')
  const sealing = createCipheriv(cipher, key, nonce).setAAD(Buffer.from(purpose))
  const parts = [nonce, sealing.update(JSON.stringify(value), 'utf8'), sealing.final(), sealing.getAuthTag()]
  return Buffer.concat(parts).toString('base64url')
}

/** Returns undefined for anything that `sealJson` has not made. */
export function unsealJson<Value>(text: string, key: Buffer, purpose: string): Value | undefined {
  const bytes = Buffer.from(text, 'base64url')
  if (bytes.length <= nonceBytes + tagBytes) return undefined
  const opening = createDecipheriv(cipher, key, bytes.subarray(0, nonceBytes), { authTagLength: tagBytes })
    .setAAD(Buffer.from(purpose))
    .setAuthTag(bytes.subarray(-tagBytes))
  try {
    return tryParseExact(
      opening.update(bytes.subarray(nonceBytes, -tagBytes), undefined, 'utf8') + opening.final('utf8'),
    ) as Value
  } catch {
    return undefined
  }
}
