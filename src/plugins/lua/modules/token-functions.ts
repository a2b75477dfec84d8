// The host functions of the two modules for JSON Web Tokens.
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
    // The token names its algorithm. With a public key as the shared secret, any client could sign tokens.
    if (publicKeyKind(algorithm) === undefined && key.includes('-----BEGIN ')) return false
    return verifier(algorithm, bytesOf(key, 'the key'))(String(signed), bytesOf(signature, 'the signature'))
  },
}
