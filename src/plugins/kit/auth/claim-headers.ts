// Passes claims of a verified token to the service as headers, for jwt and openid-connect.
import type { Json, JsonObject } from '../../../base/json.ts'
import { described, list, text } from '../../../model/fields.ts'
import type { ValuesOf } from '../../../model/values.ts'
import type { PluginHeaders } from '../../api/request.ts'
import { fieldName } from '../schema-fields.ts'
import { headerValue, removeClientCopies } from './identity.ts'

export const claimHeaderFields = {
  upstream_headers_claims: described(list(text()), 'The claims to send to the service as headers.'),
  upstream_headers_names: described(
    list(text({ format: fieldName })),
    'The names of these headers, in the same order.',
  ),
}

export type ClaimHeaderConfig = ValuesOf<typeof claimHeaderFields>

export type Header = readonly [name: string, value: string]

export function validateClaimHeaders(config: ClaimHeaderConfig): string | undefined {
  const { upstream_headers_claims: claims, upstream_headers_names: names } = config
  return (claims?.length ?? 0) === (names?.length ?? 0)
    ? undefined
    : 'upstream_headers_claims and upstream_headers_names must have the same length'
}

/** A claim that is absent or null has no header. */
export function claimHeadersOf(config: ClaimHeaderConfig, claims: JsonObject): Header[] {
  return (config.upstream_headers_names ?? []).flatMap((name, i): Header[] => {
    const claim = config.upstream_headers_claims?.[i] ?? ''
    const value = Object.hasOwn(claims, claim) ? (claims[claim] ?? null) : null
    return value === null ? [] : [[name, headerValue(textOf(value))]]
  })
}

/**
 * Removes the client's copies of headers that a plugin may set, also from a request that stays anonymous.
 * `Authorization` stays, since it has the credentials for this plugin and others.
 */
export function removeSpoofedHeaders(headers: PluginHeaders, names: readonly string[]): void {
  const removable = names.filter((name) => name.toLowerCase() !== 'authorization')
  if (removable.length > 0) removeClientCopies(headers, removable)
}

function textOf(value: Json): string {
  if (Array.isArray(value)) return value.map(textOf).join(', ')
  return typeof value === 'string' ? value : JSON.stringify(value)
}
