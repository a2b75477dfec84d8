// Signature algorithms of tokens (RFC 7518, 3.1, and RFC 8037, 3.1).
import {
  constants,
  createHmac,
  createSecretKey,
  type KeyObject,
  sign,
  verify as verifySignature,
} from 'node:crypto'
import { sequence, unsignedInteger } from '../../../base/net/der.ts'
import { verifyHmac } from './mac.ts'
import { readPublicKey } from './public-key.ts'

interface Family {
  readonly digest: 'sha256' | 'sha384' | 'sha512'
  /** Type or curve of the public key; undefined for shared secrets. */
  readonly key?: 'rsa' | 'prime256v1' | 'secp384r1' | 'secp521r1' | 'edwards'
  readonly isPss?: true
  /** The size of each of the two numbers of an ECDSA signature. */
  readonly numberBytes?: number
}

/** The algorithm `none` is never accepted. */
const algorithms = {
  HS256: { digest: 'sha256' },
  HS384: { digest: 'sha384' },
  HS512: { digest: 'sha512' },
  RS256: { digest: 'sha256', key: 'rsa' },
  RS384: { digest: 'sha384', key: 'rsa' },
  RS512: { digest: 'sha512', key: 'rsa' },
  ES256: { digest: 'sha256', key: 'prime256v1', numberBytes: 32 },
  ES384: { digest: 'sha384', key: 'secp384r1', numberBytes: 48 },
  ES512: { digest: 'sha512', key: 'secp521r1', numberBytes: 66 },
  PS256: { digest: 'sha256', key: 'rsa', isPss: true },
  PS384: { digest: 'sha384', key: 'rsa', isPss: true },
  PS512: { digest: 'sha512', key: 'rsa', isPss: true },
  EdDSA: { digest: 'sha512', key: 'edwards' },
} as const satisfies Readonly<Record<string, Family>>

export type Algorithm = keyof typeof algorithms
export const algorithmNames = Object.keys(algorithms) as readonly Algorithm[]

export function isAlgorithm(name: unknown): name is Algorithm {
  return typeof name === 'string' && Object.hasOwn(algorithms, name)
}

/** Returns the type or curve of the public key; undefined for algorithms with a shared secret. */
export function publicKeyKind(algorithm: Algorithm): string | undefined {
  return (algorithms[algorithm] as Family).key
}

export type Verify = (signed: string, signature: Buffer) => boolean

/**
 * The verifier for keys that are empty or malformed, or do not fit the algorithm. It rejects every signature.
 */
export const unusable: Verify = () => false

/**
 * Never throws: keys that are empty or don't fit the algorithm verify nothing.
 *
 * @param key  the shared secret, or the public key in PEM; null if it can't be decoded
 */
export function verifier(algorithm: Algorithm, key: Buffer | null): Verify {
  const family: Family = algorithms[algorithm]
  if (!key || key.length === 0) return unusable
  if (family.key === undefined) return sharedSecret(family, key)
  const publicKey = readPublicKey(key)
  if (!publicKey) return unusable
  const kind = ['ed25519', 'ed448'].includes(publicKey.kind) ? 'edwards' : publicKey.kind
  return kind === family.key ? signatureBy(family, publicKey.key) : unusable
}

/**
 * @param key  the shared secret, or the private key in PEM
 * @throws {Error} if the key cannot be read
 */
export function signatureOf(algorithm: Algorithm, key: Buffer, signed: string): Buffer {
  const { digest, key: kind, isPss }: Family = algorithms[algorithm]
  if (kind === undefined) return createHmac(digest, key).update(signed).digest()
  return sign(kind === 'edwards' ? null : digest, Buffer.from(signed), {
    key,
    ...(isPss ? pss : joseNumbers),
  })
}

function sharedSecret({ digest }: Family, secret: Buffer): Verify {
  const key = createSecretKey(secret)
  return (signed, signature) => verifyHmac(digest, key, signed, signature)
}

/**
 * Passes the bare key wherever it can. For a key with options, Node 24 throws and catches two errors, which
 * takes as long as verifying an RSA signature.
 */
function signatureBy({ digest, key: kind, isPss, numberBytes }: Family, key: KeyObject): Verify {
  // Some signers use the longest salt, which is OpenSSL's default, and Kong accepts it.
  const keyInput = isPss ? { key, ...pss, saltLength: constants.RSA_PSS_SALTLEN_AUTO } : key
  const verify: Verify = (signed, signature) =>
    verifySignature(kind === 'edwards' ? null : digest, Buffer.from(signed), keyInput, signature)
  if (numberBytes === undefined) return verify
  return (signed, signature) => signature.length === 2 * numberBytes && verify(signed, toDer(signature))
}

/** @param signature  the two ECDSA numbers, r and s, concatenated */
function toDer(signature: Buffer): Buffer {
  const half = signature.length / 2
  return sequence(unsignedInteger(signature.subarray(0, half)), unsignedInteger(signature.subarray(half)))
}

const pss = { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: constants.RSA_PSS_SALTLEN_DIGEST }

/** An ECDSA signature is its two numbers concatenated (RFC 7518, 3.4), not DER. RSA ignores the option. */
const joseNumbers = { dsaEncoding: 'ieee-p1363' } as const
