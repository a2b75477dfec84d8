// Makes JSON Web Tokens, also malformed ones.
import { createHmac } from 'node:crypto'
import type { JsonObject } from '../../../src/base/json.ts'

/** A part given as a string is not encoded. */
export function encodedPart(part: string | JsonObject): string {
  return Buffer.from(typeof part === 'string' ? part : JSON.stringify(part)).toString('base64url')
}

/** Signs with HMAC-SHA-256, or another digest, independently of the header. */
export function signedToken(
  claims: string | JsonObject,
  secret: string | Buffer,
  header: JsonObject = { alg: 'HS256', typ: 'JWT' },
  digest = 'sha256',
): string {
  const signed = `${encodedPart(header)}.${encodedPart(claims)}`
  return `${signed}.${createHmac(digest, secret).update(signed).digest('base64url')}`
}
