// Finds the bearer token of a request (RFC 6750), and verifies it by the issuer's keys or by introspection (RFC 7662).
import { hash } from 'node:crypto'
import QuickLRU from 'quick-lru'
import type { Clock } from '../../base/clock.ts'
import { detachText } from '../../base/detach-text.ts'
import type { JsonObject } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'
import { andThen, type PluginRequest, Refusal } from '../../plugin-api/plugin.ts'
import { bearerTokens } from '../../plugin-kit/auth/bearer.ts'
import type { Token } from '../../plugin-kit/auth/token.ts'
import { isTime } from '../../plugin-kit/auth/token-times.ts'
import { queryValues } from '../../plugin-kit/query.ts'
import { GrantRefused } from './errors.ts'
import { IssuerClient } from './issuer-client.ts'
import { type Issuers, isAllowedIssuer } from './issuers.ts'
import { type Caller, type Settings, uses } from './settings.ts'
import { isAccessToken, isForBearers } from './token-kinds.ts'

interface Introspected {
  readonly until: number
  readonly caller: Caller | undefined
}

/** A thread keeps up to twice as many results for each configuration. */
const resultsMax = 2500
/** Spares the issuer a client that repeats a bad token. */
const inactiveMs = 5000
/** A larger form is an upload, which streams through unread. */
const formBytesMax = 64 * 1024

export class AccessTokens {
  readonly #issuers: Issuers
  readonly #clock: Clock
  readonly #resultsOf = memoize(
    (_: Settings) => new QuickLRU<string, Introspected | Promise<Introspected>>({ maxSize: resultsMax }),
  )
  readonly #callers = new WeakMap<JsonObject, Caller>()

  constructor(issuers: Issuers, clock: Clock) {
    this.#issuers = issuers
    this.#clock = clock
  }

  /**
   * Returns undefined for an invalid token.
   * @throws {IssuerAway}
   */
  verify(text: string, settings: Settings): Caller | undefined | Promise<Caller | undefined> {
    const token = uses(settings, 'bearer') ? this.#issuers.read(text) : undefined
    if (token && settings.fitsKeys(token)) return this.#verifySigned(token, settings)
    if (!uses(settings, 'introspection')) return undefined
    return andThen(this.#introspected(text, settings), ({ caller }) =>
      caller && isCurrent(caller.claims, settings, this.#clock.now()) ? caller : undefined,
    )
  }

  #verifySigned(token: Token, settings: Settings): Caller | undefined | Promise<Caller | undefined> {
    const { claims } = token
    if (!isTime(claims.exp) || !isCurrent(claims, settings, this.#clock.now()) || !isForBearers(claims))
      return undefined
    return andThen(this.#issuers.hasSigned(settings, token), (isSigned) => {
      if (!isSigned) return undefined
      if (!this.#callers.has(claims))
        this.#callers.set(claims, { claims, accessToken: detachText(token.text) })
      return this.#callers.get(claims)
    })
  }

  #introspected(text: string, settings: Settings): Introspected | Promise<Introspected> {
    if (!settings.cache_introspection) return this.#introspect(text, settings)
    const results = this.#resultsOf(settings)
    // Strangers choose the length of their tokens, so the cache keeps digests.
    const key = hash('sha256', text, 'base64')
    const known = results.get(key)
    if (known instanceof Promise || (known && known.until > this.#clock.monotonic())) return known
    const flight = this.#introspect(detachText(text), settings)
    results.set(key, flight)
    flight.then(
      (result) => results.set(key, result),
      () => results.delete(key),
    )
    return flight
  }

  async #introspect(accessToken: string, settings: Settings): Promise<Introspected> {
    const metadata = await this.#issuers.metadata(settings)
    const claims =
      (settings.introspection_endpoint ?? metadata.introspection_endpoint)
        ? await this.#ask(accessToken, settings)
        : {}
    const isOwn = claims.iss === undefined || isAllowedIssuer(settings, metadata, claims.iss)
    const isValid = claims.active === true && isOwn && isAccessToken(claims) && isForBearers(claims)
    const keptMs = Math.min(settings.cache_ttl * 1000, isValid ? Infinity : inactiveMs)
    return { until: this.#clock.monotonic() + keptMs, caller: isValid ? { claims, accessToken } : undefined }
  }

  async #ask(token: string, settings: Settings): Promise<JsonObject> {
    try {
      return await new IssuerClient(this.#issuers, settings).introspect(token)
    } catch (error) {
      // An issuer calls a bad token inactive, so an error is about the gateway's own credentials.
      throw error instanceof GrantRefused
        ? this.#issuers.away(settings.issuer, `introspection: ${error.message}`)
        : error
    }
  }
}

/** Returns the different tokens of the request. The body is read only if the head has no token. */
export function tokensOf(request: PluginRequest, settings: Settings): string[] | Promise<string[]> {
  if (!uses(settings, 'bearer') && !uses(settings, 'introspection')) return []
  const places = settings.bearer_token_param_type
  const inHeader = places.includes('header') ? bearerTokens(request) : []
  const tokens =
    request.query && places.includes('query') ? [...inHeader, ...tokensIn(request.query)] : inHeader
  if (tokens.length > 1) return [...new Set(tokens)]
  return tokens.length === 0 && places.includes('body') ? andThen(formOf(request), tokensIn) : tokens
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

export function isCurrent({ exp, nbf }: JsonObject, { leeway }: Settings, nowMs: number): boolean {
  const now = nowMs / 1000
  return (
    (exp === undefined || (isTime(exp) && now < exp + leeway)) &&
    (nbf === undefined || (isTime(nbf) && now >= nbf - leeway))
  )
}
