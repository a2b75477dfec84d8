// Cheap password hashes for tests.
import { argon2Sync, createHash } from 'node:crypto'

/** Hashes with argon2id with the lowest cost. */
export function cheapHash(password: string): string {
  const nonce = Buffer.from(`salt of ${password}`.padEnd(16))
  const parameters = { message: password, nonce, memory: 8, passes: 1, parallelism: 1, tagLength: 32 }
  const tag = argon2Sync('argon2id', parameters)
  const encoded = [nonce, tag].map((bytes) => bytes.toString('base64').replaceAll('=', ''))
  return `$argon2id$v=19$m=8,t=1,p=1$${encoded.join('$')}`
}

/** Hashes like Kong 0.8. */
export function oldHash(password: string, consumerId: string): string {
  return createHash('sha1').update(`${password}${consumerId}`).digest('hex')
}

/** Returns the value of a Basic Authorization header. */
export function basic(username: string, password: string): string {
  return `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`
}
