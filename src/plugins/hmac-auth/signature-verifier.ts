// Finds the credential whose secret signed a request.
import type { Clock } from '../../base/clock.ts'
import type { Row } from '../../base/json.ts'
import type { Lookup, View } from '../../catalog/catalog.ts'
import type { Entity } from '../../entities/define.ts'
import { findCredential } from '../authorization.ts'
import { andThen, type PluginRequest } from '../plugin.ts'
import { HttpDateCache } from './http-date.ts'
import type { Signed } from './signature.ts'
import { SignatureCache } from './signature-cache.ts'

export interface SignatureRules {
  /** Largest difference between the date of a request and the clock of the node. */
  readonly skewSeconds: number
  readonly isHidden: boolean
  readonly accepts?: (signed: Signed) => boolean
}

/** The credential, the reason why there is none, or undefined without a signature. */
type Found = Row | string | undefined

export class SignatureVerifier {
  readonly #clock: Clock
  readonly #entity: Entity
  readonly #byUsername: Lookup
  readonly #signatures: SignatureCache
  readonly #dates = new HttpDateCache()

  /**
   * @param entity           its first lookup is by user name
   * @param readsAlgorithms  false for Kong 0.8's signatures: HMAC-SHA1, whatever they say
   */
  constructor(clock: Clock, entity: Entity, readsAlgorithms: boolean) {
    this.#clock = clock
    this.#entity = entity
    this.#byUsername = entity.lookups[0] as Lookup
    this.#signatures = new SignatureCache(readsAlgorithms)
  }

  find(request: PluginRequest, rules: SignatureRules, catalog: View): Found | Promise<Found> {
    return this.#findRepeated(request, rules, catalog) ?? this.#verify(request, rules, catalog)
  }

  /** Accepts the repetition of a verified request, with less work than `#verify`. Returns undefined for all others. */
  #findRepeated({ headers, incoming }: PluginRequest, rules: SignatureRules, catalog: View): Row | undefined {
    const values = headers.all('authorization')
    if (values.length !== 1 || headers.has('proxy-authorization')) return undefined
    const repetition = this.#signatures.repetitionOf(values[0] as string, incoming)
    if (!repetition) return undefined
    const { signed, credential, dateMs } = repetition
    if (!this.#isNear(dateMs, rules.skewSeconds) || rules.accepts?.(signed) === false) return undefined
    if (catalog.one(this.#entity, this.#byUsername, signed.username) !== credential) return undefined
    if (rules.isHidden) headers.remove('authorization')
    return credential
  }

  #verify(request: PluginRequest, rules: SignatureRules, catalog: View): Found | Promise<Found> {
    const isTimely = this.#isDated(request, rules.skewSeconds)
    let reason = isTimely ? unverifiable : noDate
    const found = findCredential(request, rules.isHidden, (value) => {
      const signed = isTimely ? this.#signatures.read(value) : undefined
      if (!signed || rules.accepts?.(signed) === false) return null
      return andThen(catalog.one(this.#entity, this.#byUsername, signed.username), (credential) => {
        // Without a secret the key would be empty, and anyone could sign.
        if (!credential?.secret) return null
        if (this.#signatures.isRight(value, signed, request.incoming, credential)) return credential
        reason = mismatch
        return null
      })
    })
    return found === undefined ? undefined : andThen(found, (credential): Found => credential ?? reason)
  }

  /** Returns true if `X-Date` or `Date` is recent. It need not be signed. */
  #isDated({ headers }: PluginRequest, skewSeconds: number): boolean {
    return (
      this.#isRecent(headers.all('x-date'), skewSeconds) || this.#isRecent(headers.all('date'), skewSeconds)
    )
  }

  #isRecent(values: readonly string[], skewSeconds: number): boolean {
    if (values.length !== 1) return false
    const dateMs = this.#dates.parse(values[0] as string, this.#clock.now())
    return dateMs !== undefined && this.#isNear(dateMs, skewSeconds)
  }

  #isNear(dateMs: number, skewSeconds: number): boolean {
    return Math.abs(this.#clock.now() - dateMs) <= skewSeconds * 1000
  }
}

export const unverifiable = 'HMAC signature cannot be verified'
const noDate = `${unverifiable}, a valid date or x-date header is required for HMAC Authentication`
export const mismatch = 'HMAC signature does not match'
