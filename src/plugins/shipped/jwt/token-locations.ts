// Finds the token of a request. Services often read its claims without verifying it again, so no other token
// may reach them in one of the configured locations.

import { cookieInAnyCase, cookiePairs } from '../../../base/http/cookie.ts'
import { decodeLoosely, parseQuery } from '../../../base/http/query.ts'
import type { Json } from '../../../base/json.ts'
import type { PluginHeaders, PluginRequest } from '../../api/request.ts'
import { afterOtherText, bearerTokens, hasOtherToken } from '../../kit/auth/bearer.ts'
import { foldParameter } from '../../kit/folded-name.ts'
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
  const isAmbiguous =
    others.length > 0 ||
    headerNames.some((name) => hasOtherToken(request, name, token)) ||
    hasOtherSpelling(request.query, uri_param_names ?? [], token)
  return isAmbiguous ? null : token
}

/** True if another token is under a spelling that a service could read as one of the names, such as `JWT`. */
function hasOtherSpelling(query: string | undefined, names: readonly string[], token: string): boolean {
  if (!query || !/\.|%2e/i.test(query)) return false
  const isOther = (value: Json) => typeof value === 'string' && value !== token && /\.|%2e/i.test(value)
  // Rack 2 also splits a query at semicolons.
  const readings = [query, query.replaceAll(';', '&')]
  return readings
    .flatMap((reading) => Object.entries(parseQuery(reading)))
    .some(
      ([spelling, values]) =>
        [values].flat().some(isOther) &&
        names.some((name) => foldParameter(decodeLoosely(spelling)).startsWith(foldParameter(name))),
    )
}

/**
 * Returns the value of a cookie, and removes the other cookies of that name. They are not rejected, since a
 * browser also sends an outdated cookie that it has for another path or domain.
 */
function takeCookie(headers: PluginHeaders, name: string): string | undefined {
  const lines = headers.all('Cookie')
  const value = cookieInAnyCase(lines, name)
  const pairs = cookiePairs(lines)
  const isKept = (part: string) => (cookieInAnyCase([part], name) ?? value) === value
  const kept = pairs.filter(
    (pair) => isKept(pair) && pair.matchAll(innerCookie).every(([, key, text]) => isKept(`${key}=${text}`)),
  )
  if (kept.length < pairs.length) headers.set('Cookie', kept.join('; '))
  return value
}

/** Python also starts a new cookie after a space or a comma. */
const innerCookie = /[\s,](?=([^\s,=]+)\s*=\s*([^\s,]*))/g
