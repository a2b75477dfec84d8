// Finds the token of a request. Services often read its claims without verifying it again, so no other token
// may reach them in one of the configured locations.

import { cookieInAnyCase, cookiePairs } from '../../../base/http/cookie.ts'
import type { PluginHeaders, PluginRequest } from '../../api/request.ts'
import { afterOtherText, bearerTokens } from '../../kit/auth/bearer.ts'
import { spellingsOf } from '../../kit/header-spelling.ts'
import { queryValues } from '../../kit/query.ts'

export interface TokenLocations {
  readonly uri_param_names: readonly string[] | null
  readonly cookie_names: readonly string[] | null
  readonly header_names: readonly string[] | null
}

/** Returns undefined without a token, and null if the request has several different ones. */
export function findToken(
  request: PluginRequest,
  { uri_param_names, cookie_names, header_names }: TokenLocations,
): string | null | undefined {
  const headerNames = (header_names ?? []).flatMap(spellingsOf)
  const [token, ...others] = new Set([
    ...(uri_param_names ?? []).flatMap((name) => queryValues(request.query, name).filter(Boolean)),
    ...(cookie_names ?? []).flatMap((name) => takeCookie(request.headers, name) ?? []),
    ...headerNames.flatMap((name) => bearerTokens(request, name, afterOtherText)),
  ])
  if (token === undefined) return undefined
  const hasOther = (value: string) => hasClaims(value.endsWith(token) ? value.slice(0, -token.length) : value)
  return others.length > 0 || headerNames.some((name) => request.headers.all(name).some(hasOther))
    ? null
    : token
}

/** A service may take the claims from a header with another scheme, without one, or with more text behind. */
function hasClaims(value: string): boolean {
  const [, ...parts] = value.split('.')
  return parts.some((part) => /^\s*\{\s*"/.test(Buffer.from(part, 'base64url').toString()))
}

/**
 * Returns the value of a cookie, and removes the other cookies of that name. They are not rejected, since a
 * browser also sends an outdated cookie that it has for another path or domain.
 */
function takeCookie(headers: PluginHeaders, name: string): string | undefined {
  const lines = headers.all('Cookie')
  const value = cookieInAnyCase(lines, name)
  const pairs = cookiePairs(lines)
  const kept = pairs.filter((pair) => (cookieInAnyCase([pair], name) ?? value) === value)
  if (kept.length < pairs.length) headers.set('Cookie', kept.join('; '))
  return value
}
