// Converts an HTTP/2 request head to HTTP/1.1's form, and validates it. nghttp2 has already reset streams with missing,
// repeated, unknown or misplaced pseudo-header fields, upper-case names, and hop-by-hop fields of HTTP/1.1 (RFC 9113,
// 8.2 and 8.3).
import type { RefusalReason } from '../http/errors.ts'
import { Headers } from '../http/headers.ts'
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
  const pseudo: Record<string, string> = Object.create(null)
  const rawHeaders: string[] = []
  let cookieAt = -1
  for (let i = 0; i < raw.length; i += 2) {
    const name = raw[i] as string
    const value = raw[i + 1] as string
    if (name.startsWith(':')) pseudo[name] = value
    else if (name === 'cookie' && cookieAt >= 0) rawHeaders[cookieAt] += `; ${value}`
    else {
      if (name === 'cookie') cookieAt = rawHeaders.length + 1
      rawHeaders.push(name, value)
    }
  }
  const { ':method': method = '', ':path': path = '', ':scheme': scheme, ':authority': authority } = pseudo
  const target = encodeHighBytes(path)
  const own = takeHost(rawHeaders)
  const host = authority ?? own
  // With two different hosts, a plugin and the upstream could see different requests.
  if (own !== undefined && own.toLowerCase() !== host?.toLowerCase()) return 'host'
  if (host !== undefined) rawHeaders.unshift('host', host)
  const reason = validateRequestHead({ method, url: target, httpVersion: http2Version, rawHeaders }, bounds)
  if (reason) return reason
  const isOfHttp = scheme === 'https' || scheme === 'http'
  if (!isOfHttp || !(target.startsWith('/') || target === '*')) return 'target'
  return { method, target, headers: Headers.read(rawHeaders) }
}

/** Removes the field `host` and returns its value. */
function takeHost(rawHeaders: string[]): string | undefined {
  const at = rawHeaders.findIndex((name, i) => i % 2 === 0 && name === 'host')
  return at < 0 ? undefined : rawHeaders.splice(at, 2)[1]
}
