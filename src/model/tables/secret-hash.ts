// Hashes of client secrets, as Kong stores them (kong/plugins/oauth2/secret.lua): PBKDF2 in the PHC string
// format, `$pbkdf2-sha512$i=<iterations>,l=<bytes>$salt$hash`.
import { pbkdf2, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import type { Random } from '../../base/random.ts'

/** A hash with this many iterations takes some 10 ms of a core. */
const iterations = 10_000
const saltBytes = 16
const hashBytes = 32

/** A stored hash with more iterations matches no secret. */
const iterationsMax = 1_000_000

const form = /^\$pbkdf2-(sha256|sha512)\$i=(\d{1,7}),l=(\d{1,2})\$([A-Za-z0-9+/]+)\$([A-Za-z0-9+/]+)$/

const derive = promisify(pbkdf2)

export async function hashSecret(secret: string, random: Random): Promise<string> {
  const salt = Buffer.from(random.hex(saltBytes), 'hex')
  const hash = await derive(secret, salt, iterations, hashBytes, 'sha512')
  const [first, second] = [salt, hash].map((bytes) => bytes.toString('base64').replaceAll('=', ''))
  return `$pbkdf2-sha512$i=${iterations},l=${hashBytes}$${first}$${second}`
}

/** Checks a secret against a hash, in Node's thread pool. */
export async function isSecret(secret: string, stored: string): Promise<boolean> {
  const [, digest = '', count, , salt = '', encoded = ''] = form.exec(stored) ?? []
  const hash = Buffer.from(encoded, 'base64')
  if (hash.length === 0 || Number(count) < 1 || Number(count) > iterationsMax) return false
  const found = await derive(secret, Buffer.from(salt, 'base64'), Number(count), hash.length, digest)
  return timingSafeEqual(found, hash)
}

export function isSecretHash(stored: unknown): stored is string {
  return typeof stored === 'string' && form.test(stored)
}
