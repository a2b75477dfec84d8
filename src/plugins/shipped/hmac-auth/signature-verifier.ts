// Finds the credential whose secret signed a request.

import type { Clock } from '../../../base/clock.ts'
import type { Row } from '../../../base/json.ts'
import type { Lookup } from '../../../catalog/catalog.ts'
import { lookupBy, type Table } from '../../../model/tables/define.ts'
import { type AccessTools, andThen } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { Denial } from '../../kit/auth/authenticator.ts'
import { findCredential, type Hiding } from '../../kit/auth/authorization.ts'
import { withSharedSecret } from '../../kit/auth/shared-secret.ts'
import type { BodyCheck } from './body-digest.ts'
import { parseHttpDate } from './http-date.ts'
import { isSignedWith, mismatch, type ParsedSignature, parseSignature } from './signature.ts'

export interface SignatureRules {
  /** Largest difference between the date of a request and the clock of the node. */
  readonly skewSeconds: number
  /** Whether the signature header is removed before the request is forwarded. */
  readonly isHidden: Hiding
  readonly accepts?: (signed: ParsedSignature) => boolean
  /** Returns why the body does not belong to a valid signature. */
  readonly checkBody?: (request: PluginRequest, signed: ParsedSignature) => BodyCheck
}

/** The credential, a rejection, or undefined without a signature. */
type Found = Row | Denial | undefined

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
    let denial = new Denial(recent.length > 0 ? unverifiable : noDate)
    const found = findCredential(request, rules.isHidden, (value) => {
      const signed = parseSignature(value, this.#readsAlgorithms)
      if (!signed || rules.accepts?.(signed) === false) return null
      const dates = signed.headers
        .map((name) => name.toLowerCase())
        .filter((name) => dateNames.includes(name))
      // Anyone can add a recent unsigned date to an old request.
      if (!dates.some((name) => recent.includes(name))) {
        denial = dates.length > 0 ? new Denial(noDate) : unsignedDate
        return null
      }
      return andThen(catalog.one(this.#entity, this.#byUsername, signed.username), (credential) => {
        // Without a secret the key would be empty, and anyone could sign.
        if (!credential?.secret) return null
        const { secret } = withSharedSecret(credential, vaults)
        const isSigned = isSignedWith(String(secret), signed, request.incoming)
        return andThen(isSigned ? rules.checkBody?.(request, signed) : new Denial(mismatch), (error) => {
          denial = error ?? denial
          return error ? null : credential
        })
      })
    })
    return found === undefined ? undefined : andThen(found, (credential): Found => credential ?? denial)
  }

  #isRecent(values: readonly string[], skewSeconds: number): boolean {
    if (values.length !== 1) return false
    const nowMs = this.#clock.now()
    const dateMs = parseHttpDate(values[0] as string, nowMs)
    return dateMs !== undefined && Math.abs(nowMs - dateMs) <= skewSeconds * 1000
  }
}

const dateNames = ['x-date', 'date']

export const unverifiable = 'HMAC signature cannot be verified'
const noDate = `${unverifiable}, a valid date or x-date header is required for HMAC Authentication`
const unsignedDate = new Denial(noDate, {
  reason: "the client must add date or x-date to its signature's headers",
})
