// Finds the credential whose secret signed a request.

import type { Clock } from '../../../base/clock.ts'
import type { Row } from '../../../base/json.ts'
import type { Lookup } from '../../../catalog/catalog.ts'
import { lookupBy, type Table } from '../../../model/tables/define.ts'
import { type AccessTools, andThen } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { findCredential, type Hiding } from '../../kit/auth/authorization.ts'
import { withSharedSecret } from '../../kit/auth/shared-secret.ts'
import { parseHttpDate } from './http-date.ts'
import { isSignedWith, type ParsedSignature, parseSignature } from './signature.ts'

export interface SignatureRules {
  /** Largest difference between the date of a request and the clock of the node. */
  readonly skewSeconds: number
  /** Whether the signature header is removed before the request is forwarded. */
  readonly isHidden: Hiding
  readonly accepts?: (signed: ParsedSignature) => boolean
}

/** The credential, the reason why there is none, or undefined without a signature. */
type Found = Row | string | undefined

export class SignatureVerifier {
  readonly #clock: Clock
  readonly #entity: Table
  readonly #byUsername: Lookup
  readonly #readsAlgorithms: boolean

  /**
   * @param entity           needs a lookup by `username`
   * @param readsAlgorithms  false for Kong 0.8's signatures: HMAC-SHA1, regardless of their `algorithm`
   */
  constructor(clock: Clock, entity: Table, readsAlgorithms: boolean) {
    this.#clock = clock
    this.#entity = entity
    this.#byUsername = lookupBy(entity, 'username')
    this.#readsAlgorithms = readsAlgorithms
  }

  /** @throws {Refusal} as `withSharedSecret` does */
  find(
    request: PluginRequest,
    rules: SignatureRules,
    { catalog, vaults }: AccessTools,
  ): Found | Promise<Found> {
    const recent = dateNames.filter((name) => this.#isRecent(request.headers.all(name), rules.skewSeconds))
    let reason = recent.length > 0 ? unverifiable : noDate
    const found = findCredential(request, rules.isHidden, (value) => {
      const signed = parseSignature(value, this.#readsAlgorithms)
      if (!signed || rules.accepts?.(signed) === false) return null
      if (!isTimely(signed, recent)) {
        reason = noDate
        return null
      }
      return andThen(catalog.one(this.#entity, this.#byUsername, signed.username), (credential) => {
        // Without a secret the key would be empty, and anyone could sign.
        if (!credential?.secret) return null
        const { secret } = withSharedSecret(credential, vaults)
        if (isSignedWith(String(secret), signed, request.incoming)) return credential
        reason = mismatch
        return null
      })
    })
    return found === undefined ? undefined : andThen(found, (credential): Found => credential ?? reason)
  }

  #isRecent(values: readonly string[], skewSeconds: number): boolean {
    if (values.length !== 1) return false
    const nowMs = this.#clock.now()
    const dateMs = parseHttpDate(values[0] as string, nowMs)
    return dateMs !== undefined && Math.abs(nowMs - dateMs) <= skewSeconds * 1000
  }
}

const dateNames = ['x-date', 'date']

/**
 * If a signature covers date headers, only those headers count: anyone can add a recent unsigned date to an
 * old request.
 * @param recent  names of the headers that have a recent date
 */
function isTimely({ headers }: ParsedSignature, recent: readonly string[]): boolean {
  const signed = headers.map((name) => name.toLowerCase()).filter((name) => dateNames.includes(name))
  return signed.length > 0 ? signed.some((name) => recent.includes(name)) : recent.length > 0
}

export const unverifiable = 'HMAC signature cannot be verified'
const noDate = `${unverifiable}, a valid date or x-date header is required for HMAC Authentication`
export const mismatch = 'HMAC signature does not match'
