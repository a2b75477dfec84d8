// The host functions of the two modules for JSON Web Tokens.
import { createPublicKey } from 'node:crypto'
import { isAlgorithm, publicKeyKind, signatureOf, verifier } from '../../kit/auth/token-algorithms.ts'
import type { HostFunction } from '../runtime/library.ts'
import { bytesOf, orFailure } from './crypto-calls.ts'
import type { ModuleContext } from './module-context.ts'

export const tokenFunctions: Readonly<Record<string, HostFunction<ModuleContext>>> = {
  encode64: (_, bytes) => bytesOf(bytes, 'the text').toString('base64url'),
  decode64: (_, text) =>
    typeof text === 'string' && /^[\w-]*={0,2}$/.test(text) ? Buffer.from(text, 'base64url') : undefined,
  is_algorithm: (_, name) => isAlgorithm(name),
  sign: orFailure((algorithm, key, signed) => {
    if (!isAlgorithm(algorithm)) throw new Error(`unsupported alg: ${algorithm}`)
    return signatureOf(algorithm, bytesOf(key, 'the key'), String(signed))
  }),
  verify(_, algorithm, key, signed, signature) {
    if (!isAlgorithm(algorithm) || typeof key !== 'string') return false
    const bytes = bytesOf(key, 'the key')
    const pem = key.includes('-----BEGIN ') ? bytes : pemOfDer(bytes)
    // The token specifies its algorithm. With a public key as the shared secret, any client could sign
    // tokens.
    if (publicKeyKind(algorithm) === undefined && pem) return false
    return verifier(algorithm, pem ?? bytes)(String(signed), bytesOf(signature, 'the signature'))
  },
}

const derSequence = 0x30

/**
 * Returns undefined for bytes that are not a public key. Plugins that build their keys from a JWKS pass DER.
 */
function pemOfDer(key: Buffer): Buffer | undefined {
  if (key[0] !== derSequence) return undefined
  for (const type of ['spki', 'pkcs1'] as const) {
    try {
      return Buffer.from(
        createPublicKey({ key, format: 'der', type }).export({ type: 'spki', format: 'pem' }),
      )
    } catch {
      // The key may have the other form, or be a shared secret that begins with `0`.
    }
  }
  return undefined
}
