// Extracts bearer tokens (RFC 6750) from request headers.

import type { PluginRequest } from '../../api/request.ts'
import { credentialValues } from './hidden-credentials.ts'

const atStart = /^bearer[ \t]+/i

/**
 * Kong's jwt finds `Bearer` anywhere, as in `Basic dTpw, Bearer …`. The text before it has no dot, so it
 * cannot be another JWT, which a service might read instead.
 */
export const afterOtherText = /^(?:[^.]*?[ \t,:])??bearer[ \t]+/i

/** Returns the tokens that the fields of a request header have after `Bearer`. */
export function bearerTokens(request: PluginRequest, name = 'Authorization', before = atStart): string[] {
  return credentialValues(request, name).flatMap((value) => {
    // On long tokens, one pattern for all is slower than the rest of the plugin.
    const scheme = before.exec(value)?.[0]
    const token = scheme && value.slice(scheme.length)
    return token && !whitespace.some((space) => token.includes(space)) ? token : []
  })
}

/** White space in field values (RFC 9110, 5.5), and the no-break space of Latin-1. */
const whitespace = [' ', '\t', '\xa0']

/**
 * True if a service could take other claims than those of `token` from a header: with another scheme, without
 * one, or with more text behind them.
 */
export function hasOtherToken({ headers }: PluginRequest, name: string, token: string): boolean {
  return headers.all(name).some((value) => {
    // On long tokens, `endsWith` is several times slower than this comparison.
    const rest = value.slice(-token.length) === token ? value.slice(0, -token.length) : value
    if (!rest.includes('.')) return false
    const [, claims = '', signature] = rest.split('.', 3)
    return signature !== undefined || /^\s*\{/.test(Buffer.from(claims, 'base64url').toString())
  })
}
