// Hashes of passwords: argon2id in the PHC string format (`$argon2id$v=19$m=…,t=…,p=…$salt$tag`), or the hex
// SHA-1 of password and consumer ID that Kong stores (kong/plugins/basic-auth/crypto.lua). `$argon2id-sha1$…`
// is the argon2id of such a SHA-1: files that contain the SHA-1 can still be compared with it.
import { argon2, createHash, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import type { Random } from '../../base/random.ts'

/**
 * The minimum of OWASP's Password Storage Cheat Sheet: some 30 ms of a core and 19 MiB per hash. Higher
 * values make guessing costlier for an attacker who has stolen the table, and first logins slower.
 */
const currentParameters = { memory: 19_456, passes: 2, parallelism: 1 }
const saltBytes = 16
const tagBytes = 32

/**
 * Bounds of stored parameters, so that a row can't exhaust the node. Hashes beyond them match no password.
 */
const maxParameters = { memory: 1_048_576, passes: 100, parallelism: 16 }

interface Hashed {
  readonly memory: number
  readonly passes: number
  readonly parallelism: number
  readonly salt: Buffer
  readonly tag: Buffer
}

export async function hashPassword(password: string, random: Random): Promise<string> {
  const salt = Buffer.from(random.hex(saltBytes), 'hex')
  return print({
    ...currentParameters,
    salt,
    tag: await derive(password, { ...currentParameters, salt }, tagBytes),
  })
}

/** @param digest  a SHA-1 hash as Kong stores it */
export async function hashDigest(digest: string, random: Random): Promise<string> {
  return (await hashPassword(digest, random)).replace(argon2id, argon2idOfDigest)
}

/** Returns a hash that matches no password and takes as long to check as a real one. */
export function dummyHash(random: Random): string {
  const bytes = (count: number) => Buffer.from(random.hex(count), 'hex')
  return print({ ...currentParameters, salt: bytes(saltBytes), tag: bytes(tagBytes) })
}

/** Returns false for hashes that `isPassword` can't check. */
export function isHashed(stored: unknown): stored is string {
  return typeof stored === 'string' && parse(stored) !== undefined
}

/**
 * Checks a password with argon2id, in Node's thread pool.
 * @param consumerId  only for the hash of a SHA-1
 */
export function isPassword(password: string, stored: string, consumerId = ''): Promise<boolean> {
  return isHashOf(wrapsSha1(stored) ? digestOf(password, consumerId) : password, stored)
}

/** Checks one of Kong's SHA-1 hashes against a stored argon2id hash of it. */
export async function isDigest(digest: string, stored: string): Promise<boolean> {
  return wrapsSha1(stored) && (await isHashOf(digest, stored))
}

async function isHashOf(text: string, stored: string): Promise<boolean> {
  const hashed = parse(stored)
  return hashed !== undefined && timingSafeEqual(hashed.tag, await derive(text, hashed, hashed.tag.length))
}

/** Checks a password against a SHA-1 hash of Kong, synchronously. */
export function isOldPassword(password: string, stored: unknown, consumerId: string): boolean {
  if (!isOldHash(stored)) return false
  return timingSafeEqual(Buffer.from(digestOf(password, consumerId)), Buffer.from(stored))
}

export function isOldHash(stored: unknown): stored is string {
  return typeof stored === 'string' && /^[0-9a-f]{40}$/.test(stored)
}

/** Whether the hash is valid only for its consumer, because it includes the consumer's id. */
export function dependsOnConsumer(stored: unknown): boolean {
  return isOldHash(stored) || (typeof stored === 'string' && wrapsSha1(stored))
}

function digestOf(password: string, consumerId: string): string {
  return createHash('sha1').update(password).update(consumerId).digest('hex')
}

const argon2id = '$argon2id$'
const argon2idOfDigest = '$argon2id-sha1$'

function wrapsSha1(stored: string): boolean {
  return stored.startsWith(argon2idOfDigest)
}

const argon2Async = promisify(argon2)

function derive(password: string, parameters: Omit<Hashed, 'tag'>, tagLength: number): Promise<Buffer> {
  const { memory, passes, parallelism, salt: nonce } = parameters
  return argon2Async('argon2id', { message: password, nonce, memory, passes, parallelism, tagLength })
}

function print({ memory, passes, parallelism, salt, tag }: Hashed): string {
  const encoded = [salt, tag].map((bytes) => bytes.toString('base64').replaceAll('=', ''))
  return ['', 'argon2id', 'v=19', `m=${memory},t=${passes},p=${parallelism}`, ...encoded].join('$')
}

const form = /^\$argon2id(?:-sha1)?\$v=19\$m=(\d+),t=(\d+),p=(\d+)\$([A-Za-z0-9+/]+)\$([A-Za-z0-9+/]+)$/

function parse(stored: string): Hashed | undefined {
  const [, ...parts] = form.exec(stored) ?? []
  const [memory = 0, passes = 0, parallelism = 0] = parts.slice(0, 3).map(Number)
  const [salt, tag] = parts.slice(3).map((part) => Buffer.from(part, 'base64'))
  if (!salt || !tag || salt.length < 8 || tag.length < 16 || tag.length > 64) return undefined
  const isAllowed = passes >= 1 && parallelism >= 1 && memory >= 8 * parallelism
  if (
    !isAllowed ||
    memory > maxParameters.memory ||
    passes > maxParameters.passes ||
    parallelism > maxParameters.parallelism
  ) {
    return undefined
  }
  return { memory, passes, parallelism, salt, tag }
}
