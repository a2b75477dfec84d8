// Builds and caches the signature verifier of each jwt credential.

import type { Row } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { needsSecret } from '../../../model/secrets/unusable-secrets.ts'
import type { VaultValues } from '../../api/host.ts'
import { pemOf } from '../../kit/auth/public-key.ts'
import { withSharedSecret } from '../../kit/auth/shared-secret.ts'
import {
  isAlgorithm,
  publicKeyKind,
  unusable,
  type Verify,
  verifier,
} from '../../kit/auth/token-algorithms.ts'

/** Cached by row, as parsing a key takes longer than verifying a signature. */
const plainSecretVerifier = memoize((credential: Row) => createVerifier(credential, false))
const base64SecretVerifier = memoize((credential: Row) => createVerifier(credential, true))

/**
 * @param isBase64  decodes the shared secret
 * @throws {Refusal} as `withSharedSecret` does
 */
export function verifierOf(stored: Row, isBase64: boolean, vaults?: VaultValues): Verify {
  const credential = needsSecret(stored) ? withSharedSecret(stored, vaults) : stored
  return isBase64 ? base64SecretVerifier(credential) : plainSecretVerifier(credential)
}

/** The algorithm of the credential decides which key is used, never that of the token. */
function createVerifier({ algorithm, secret, rsa_public_key }: Row, isBase64: boolean): Verify {
  if (!isAlgorithm(algorithm)) return unusable
  if (publicKeyKind(algorithm) !== undefined) return verifier(algorithm, pemOf(String(rsa_public_key)))
  const text = String(secret ?? '')
  return verifier(algorithm, isBase64 ? fromBase64(text) : Buffer.from(text))
}

/**
 * Returns null for invalid base64, which Node would decode in part. Whitespace is ignored, since tools wrap
 * base64 into lines (RFC 2045, 6.8).
 */
function fromBase64(text: string): Buffer | null {
  const compact = text.replaceAll(/\s/g, '')
  return /^[\w+/-]+={0,2}$/.test(compact) ? Buffer.from(compact, 'base64') : null
}
