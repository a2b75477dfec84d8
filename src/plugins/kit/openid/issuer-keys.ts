// The public keys of an issuer (RFC 7517).
import { createPublicKey, type JsonWebKey } from 'node:crypto'
import { isObject, type Json, type JsonObject } from '../../../base/json.ts'
import type { Token } from '../auth/token.ts'
import { type Algorithm, unusable, type Verify, verifier } from '../auth/token-algorithms.ts'

interface Key {
  readonly jwk: JsonObject
  /**
   * Created at first use. The token cache compares verifiers by identity to detect that it has already
   * verified a token.
   */
  readonly verifiers: Partial<Record<Algorithm, Verify>>
}

export class IssuerKeys {
  readonly #keys: readonly Key[]

  constructor(keys: readonly Json[]) {
    this.#keys = keys.flatMap((jwk) =>
      isObject(jwk) && (jwk.use ?? 'sig') === 'sig' ? { jwk, verifiers: {} } : [],
    )
  }

  /** Returns whether one of the keys that fit the token's header passes `test`. */
  some({ header, algorithm }: Token, test: (verify: Verify) => boolean): boolean {
    return this.#keys.some(({ jwk, verifiers }) => {
      if ((header.kid ?? jwk.kid) !== jwk.kid || (jwk.alg ?? algorithm) !== algorithm) return false
      verifiers[algorithm] ??= verifierOf(jwk, algorithm)
      return test(verifiers[algorithm])
    })
  }
}

function verifierOf(jwk: JsonObject, algorithm: Algorithm): Verify {
  try {
    const key = createPublicKey({ key: jwk as JsonWebKey, format: 'jwk' })
    return verifier(algorithm, Buffer.from(key.export({ type: 'spki', format: 'pem' })))
  } catch {
    // A key of an unknown type must not invalidate the others.
    return unusable
  }
}
