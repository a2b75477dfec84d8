// Routes with the same client share their sessions, but can request different scopes, audiences and
// parameters from the issuer. A session records the options that its sign-in requested (stored as
// `wishes`), so that a route that needs more can start another sign-in. The options grant nothing: only
// claims do.
import { hash } from 'node:crypto'
import { memoize } from '../../../base/memoize.ts'
import type { Settings } from './settings.ts'

export const userInfoOption = 'user-info'

/** Returns short digests, since the cookie of an attempt carries them. */
export const requestedOptionsOf = memoize((settings: Settings): readonly string[] => {
  const { authorization_query_args_names: names, authorization_query_args_values: values } = settings
  const parameters = [
    ...[...new Set(['openid', ...(settings.scopes ?? [])])].map((scope) => ['scope', scope]),
    ...(settings.audience ?? []).map((audience) => ['audience', audience]),
    ...(names ?? []).map((name, i) => [name, values?.[i]]),
  ]
  const digests = parameters.map((pair) => hash('sha256', JSON.stringify(pair), 'base64url').slice(0, 6))
  return settings.search_user_info ? [...digests, userInfoOption] : digests
})

/**
 * True if the recorded options include all required options.
 * @param recorded  undefined for a session stored by 0.3.0, which is valid for all routes
 */
export function coversOptions(
  recorded: readonly string[] | undefined,
  required: readonly string[] = [],
): boolean {
  return recorded === undefined || required.every((option) => recorded.includes(option))
}
