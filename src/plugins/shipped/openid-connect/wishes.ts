// Routes with one client share their sessions, and can ask the issuer for different things. A session records
// the wishes of its sign-in, so that a route with further ones can begin another. They grant nothing: only
// claims do.
import { hash } from 'node:crypto'
import { memoize } from '../../../base/memoize.ts'
import type { Settings } from './settings.ts'

export const userInfoWish = 'user-info'

/** Returns short texts, since the cookie of an attempt carries them. */
export const wishesOf = memoize((settings: Settings): readonly string[] => {
  const { authorization_query_args_names: names, authorization_query_args_values: values } = settings
  const parameters = [
    ...[...new Set(['openid', ...(settings.scopes ?? [])])].map((scope) => ['scope', scope]),
    ...(settings.audience ?? []).map((audience) => ['audience', audience]),
    ...(names ?? []).map((name, i) => [name, values?.[i]]),
  ]
  const digests = parameters.map((pair) => hash('sha256', JSON.stringify(pair), 'base64url').slice(0, 6))
  return settings.search_user_info ? [...digests, userInfoWish] : digests
})

/** @param asked  undefined for a session that a node of 0.3.0 has made, which counts for all routes */
export function covers(asked: readonly string[] | undefined, wishes: readonly string[] = []): boolean {
  return asked === undefined || wishes.every((wish) => asked.includes(wish))
}
