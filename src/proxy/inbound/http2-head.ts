// Converts an HTTP/2 request head to HTTP/1.1's form, and validates it. nghttp2 has already reset streams with missing,
// repeated, unknown or misplaced pseudo-header fields, upper-case names, and hop-by-hop fields of HTTP/1.1 (RFC 9113,
// 8.2 and 8.3).
import type { RefusalReason } from '../http/errors.ts'
import { Headers } from '../http/headers.ts'
import { findValue } from '../http/http2-fields.ts'
import { http2Version } from '../http/request.ts'
import { validateRequestHead } from './head-validation.ts'
import type { HeadBounds } from './limits.ts'
import { encodeHighBytes } from './unencoded-target.ts'

export interface Http2Head {
  readonly method: string
  readonly target: string
  /** `host` comes first; there are no pseudo-header fields. */
  readonly headers: Headers
}

/**
 * @param raw  names and values in turn, with pseudo-header fields
 * @returns  the head, or why it is refused
 */
export function readHead(raw: readonly string[], bounds: HeadBounds): Http2Head | RefusalReason {
  const method = findValue(raw, ':method') ?? ''
  const target = encodeHighBytes(findValue(raw, ':path') ?? '')
  const scheme = findValue(raw, ':scheme')
  const own = findValue(raw, 'host')
  const host = findValue(raw, ':authority') ?? own
  // With two different hosts, a plugin and the upstream could see different requests.
  if (own !== undefined && own.toLowerCase() !== host?.toLowerCase()) return 'host'
  const rawHeaders = http1Fields(raw, host)
  const reason = validateRequestHead({ method, url: target, httpVersion: http2Version, rawHeaders }, bounds)
  if (reason) return reason
  const isOfHttp = scheme === 'https' || scheme === 'http'
  if (!isOfHttp || !(target.startsWith('/') || target === '*')) return 'target'
  return { method, target, headers: Headers.read(rawHeaders) }
}

/** Puts `host` first, in place of the first such field, joins cookies, and drops pseudo-header fields. */
function http1Fields(raw: readonly string[], host: string | undefined): string[] {
  const fields = host === undefined ? [] : ['host', host]
  let hosts = 0
  let cookieAt = -1
  for (let i = 0; i < raw.length; i += 2) {
    const name = raw[i] as string
    const value = raw[i + 1] as string
    if (name.startsWith(':') || (name === 'host' && ++hosts === 1)) continue
    if (name === 'cookie' && cookieAt >= 0) fields[cookieAt] += `; ${value}`
    else {
      if (name === 'cookie') cookieAt = fields.length + 1
      fields.push(name, value)
    }
  }
  return fields
}
