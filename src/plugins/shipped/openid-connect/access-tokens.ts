// Finds the bearer token of a request (RFC 6750), and verifies it by the issuer's keys or by introspection
// (RFC 7662).

import { hash } from 'node:crypto'
import QuickLRU from 'quick-lru'
import type { Clock } from '../../../base/clock.ts'
import { flatStringCopy } from '../../../base/flat-string-copy.ts'
import type { JsonObject } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { abortSignalOf } from '../../api/internal-request.ts'
import { andThen, Refusal } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { bearerTokens } from '../../kit/auth/bearer.ts'
import { noteHidden } from '../../kit/auth/hidden-credentials.ts'
import type { Token } from '../../kit/auth/token.ts'
import { isTime } from '../../kit/auth/token-times.ts'
import { SharedCall } from '../../kit/client-wait.ts'
import { GrantRefused } from '../../kit/openid/errors.ts'
import type { Caller } from '../../kit/openid/issuer-client.ts'
import { IssuerClient } from '../../kit/openid/issuer-client.ts'
import { type Issuers, isAllowedIssuer } from '../../kit/openid/issuers.ts'
import { queryValues, withoutParameter } from '../../kit/query.ts'
import { acceptsTokens, type Settings, uses } from './settings.ts'
import { isAtJwt, validateIntrospected, validateSigned } from './token-kinds.ts'

/** The caller, or the reason why its token is rejected. */
export type TokenResult = Caller | string

interface Introspected {
  readonly until: number
  readonly outcome: TokenResult
}

/** A thread keeps up to twice as many results for each configuration. */
const resultsMax = 2500
/** How long a rejection is cached, which protects the issuer from a client that repeats a bad token. */
const inactiveMs = 5000
/** A larger form is an upload, which streams through unread. */
const formBytesMax = 64 * 1024

export class AccessTokens {
  readonly #issuers: Issuers
  readonly #clock: Clock
  readonly #resultsOf = memoize(
    (_: Settings) => new QuickLRU<string, Introspected | SharedCall<Introspected>>({ maxSize: resultsMax }),
  )
  readonly #callers = new WeakMap<JsonObject, Caller>()

  constructor(issuers: Issuers, clock: Clock) {
    this.#issuers = issuers
    this.#clock = clock
  }

  /**
   * Returns the reason for a rejection that needs no call to the issuer. Used by dry runs (`troop explain`).
   */
  precheck(text: string, settings: Settings): string | undefined {
    const screened = this.#screen(text, settings)
    return typeof screened === 'string' ? screened : undefined
  }

  /** @throws {IssuerAway} {Refusal} */
  verify(text: string, settings: Settings, request: PluginRequest): TokenResult | Promise<TokenResult> {
    const screened = this.#screen(text, settings)
    if (typeof screened === 'string') return screened
    if (screened) return this.#verifySigned(screened, settings)
    return andThen(this.#introspected(text, settings, request), ({ outcome }) =>
      typeof outcome === 'string' ? outcome : (this.#validateClaims(outcome.claims, settings) ?? outcome),
    )
  }

  #validateClaims(claims: JsonObject, settings: Settings): string | undefined {
    return validateTimes(claims, settings, this.#clock.now()) ?? settings.validateAudience(claims)
  }

  /**
   * Runs the local checks. Returns the parsed token if its signature must be verified next, the reason for a
   * rejection, or undefined if the token must be introspected.
   */
  #screen(text: string, settings: Settings): Token | string | undefined {
    const usesKeys = uses(settings, 'bearer')
    const token = usesKeys || settings.require_at_jwt ? this.#issuers.read(text) : undefined
    if (settings.require_at_jwt && !(token && isAtJwt(token))) return 'it does not have the type at+jwt'
    if (!usesKeys) return undefined
    const mismatch = token ? settings.mismatchOf(token) : 'it is not a JWT signed with a public-key algorithm'
    if (!token || mismatch) return uses(settings, 'introspection') ? undefined : mismatch
    if (!isTime(token.claims.exp)) return 'it has no expiry'
    // The token's kind is validated only once, since only a token of an accepted kind gets an entry in
    // `#callers`.
    const error = this.#callers.has(token.claims) ? undefined : validateSigned(token)
    return error ?? this.#validateClaims(token.claims, settings) ?? token
  }

  #verifySigned(token: Token, settings: Settings): TokenResult | Promise<TokenResult> {
    const { claims } = token
    return andThen(this.#issuers.hasSigned(settings, token), (isSigned) => {
      if (!isSigned) return "it does not have the issuer's name or signature"
      if (!this.#callers.has(claims))
        this.#callers.set(claims, { claims, accessToken: flatStringCopy(token.text) })
      return this.#callers.get(claims) as Caller
    })
  }

  #introspected(
    text: string,
    settings: Settings,
    request: PluginRequest,
  ): Introspected | Promise<Introspected> {
    if (!settings.cache_introspection) return this.#introspect(text, settings, abortSignalOf(request))
    const results = this.#resultsOf(settings)
    // Unauthenticated clients control the length of their tokens, so the cache keeps digests.
    const key = hash('sha256', text, 'base64')
    const known = results.get(key)
    if (known instanceof SharedCall) {
      if (!known.isAbandoned) return known.join(abortSignalOf(request))
    } else if (known && known.until > this.#clock.monotonic()) return known
    const call = new SharedCall((signal) => this.#introspect(flatStringCopy(text), settings, signal))
    results.set(key, call)
    call.result.then(
      // An abandoned call may end after the call that has replaced it.
      (result) => results.peek(key) === call && results.set(key, result),
      () => results.peek(key) === call && results.delete(key),
    )
    return call.join(abortSignalOf(request))
  }

  async #introspect(accessToken: string, settings: Settings, signal: AbortSignal): Promise<Introspected> {
    // The issuer may have decided as soon as it got the request, so a slow response must not prolong
    // `cache_ttl`.
    const requestedAt = this.#clock.monotonic()
    const outcome = await this.#evaluate(accessToken, settings, signal)
    const ttlMs = Math.min(settings.cache_ttl * 1000, typeof outcome === 'string' ? inactiveMs : Infinity)
    return { until: requestedAt + ttlMs, outcome }
  }

  async #evaluate(accessToken: string, settings: Settings, signal: AbortSignal): Promise<TokenResult> {
    const metadata = await this.#issuers.metadata(settings)
    if (!(settings.introspection_endpoint ?? metadata.introspection_endpoint))
      return 'it requires introspection, but the issuer has no introspection endpoint'
    const claims = await this.#requestIntrospection(accessToken, settings, signal)
    if (claims.active !== true) return 'the issuer reports it as inactive'
    if (claims.iss !== undefined && !isAllowedIssuer(settings, metadata, claims.iss))
      return 'it is from a different issuer'
    // The issuer's name is optional (RFC 7662, 2.2), but a configuration can require it.
    return validateIntrospected(claims) ?? { claims: { iss: metadata.issuer, ...claims }, accessToken }
  }

  async #requestIntrospection(token: string, settings: Settings, signal: AbortSignal): Promise<JsonObject> {
    try {
      return await new IssuerClient(this.#issuers, settings, signal).introspect(token)
    } catch (error) {
      // An issuer reports a bad token as inactive, so an error concerns the gateway's own credentials.
      throw error instanceof GrantRefused
        ? this.#issuers.outageError(settings.issuer, `introspection: ${error.message}`)
        : error
    }
  }
}

/** Returns the distinct tokens of the request. */
export function tokensOf(request: PluginRequest, settings: Settings): string[] | Promise<string[]> {
  if (!acceptsTokens(settings)) return []
  const locations = settings.bearer_token_param_type
  const inHeader = locations.includes('header') ? bearerTokens(request) : []
  const tokens =
    request.query && locations.includes('query') ? [...inHeader, ...tokensIn(request.query)] : inHeader
  const form = locations.includes('body') ? formOf(request) : undefined
  if (form) return form.then((text) => [...new Set([...tokens, ...tokensIn(text)])])
  return tokens.length > 1 ? [...new Set(tokens)] : tokens
}

/** Removes the token from the locations in which `tokensOf` has found it. */
export function hideToken(request: PluginRequest, settings: Settings): undefined | Promise<void> {
  const locations = settings.bearer_token_param_type
  if (locations.includes('header') && bearerTokens(request).length > 0) {
    request.headers.remove('Authorization')
    noteHidden(request, 'header', 'Authorization')
  }
  if (locations.includes('query') && tokensIn(request.query).length > 0) {
    request.query = withoutParameter(request.query, 'access_token')
    noteHidden(request, 'query', 'access_token')
  }
  if (!locations.includes('body')) return undefined
  return formOf(request)?.then((form) => {
    if (tokensIn(form).length > 0)
      request.setBody(Buffer.from(withoutParameter(form, 'access_token') ?? '', 'latin1'))
  })
}

function tokensIn(parameters: string | undefined): string[] {
  return queryValues(parameters, 'access_token').flatMap((value) => value || [])
}

/** Returns undefined unless the body is a small form. */
export function formOf(request: PluginRequest): undefined | Promise<string | undefined> {
  if (!request.headers.get('content-type')?.toLowerCase().startsWith('application/x-www-form-urlencoded'))
    return undefined
  return request.readBody(formBytesMax).then(
    (body) => body.toString('latin1'),
    (error) => {
      if (error instanceof Refusal) return undefined
      throw error
    },
  )
}

export function validateTimes(
  { exp, nbf }: JsonObject,
  { leeway }: Settings,
  nowMs: number,
): string | undefined {
  const now = nowMs / 1000
  if (exp !== undefined && !(isTime(exp) && now < exp + leeway)) return 'it has expired'
  return nbf === undefined || (isTime(nbf) && now >= nbf - leeway) ? undefined : 'it is not valid yet'
}
