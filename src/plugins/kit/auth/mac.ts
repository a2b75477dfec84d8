import { createHmac, type KeyObject, timingSafeEqual } from 'node:crypto'

type Digest = 'sha1' | 'sha256' | 'sha384' | 'sha512'

/**
 * Returns a function that compares HMACs of `text` in constant time. The HMAC is computed once.
 *
 * @param key   a `KeyObject` is faster than bytes, which Node converts on each call
 * @param text  one character per byte
 */
export function hmacVerifier(
  digest: Digest,
  key: string | KeyObject,
  text: string,
): (given: Buffer) => boolean {
  // Converting a latin1 string is faster than having `digest` allocate a buffer.
  const expected = Buffer.from(createHmac(digest, key).update(text, 'latin1').digest('binary'), 'latin1')
  return (given) => expected.length === given.length && timingSafeEqual(expected, given)
}

/** See `hmacVerifier`. */
export function verifyHmac(digest: Digest, key: string | KeyObject, text: string, given: Buffer): boolean {
  return hmacVerifier(digest, key, text)(given)
}
