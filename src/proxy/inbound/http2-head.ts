// Converts an HTTP/2 request head to HTTP/1.1's form, and applies the validation that both versions share.
// The session has already reset the streams of malformed requests.
import type { RejectionReason } from '../http/errors.ts'
import { headerFlags, headerNameOf } from '../http/field-names.ts'
import { createNamedField, type HeaderField, rawOf } from '../http/header-field.ts'
import { Headers } from '../http/headers.ts'
import { http2Version } from '../http/request.ts'
import { SensitiveField } from '../http2/field.ts'
import type { HeaderSection } from '../http2/header-section.ts'
import { validateRequestHead } from './head-validation.ts'
import type { HeadBounds } from './limits.ts'
import { encodeHighBytes } from './unencoded-target.ts'

export interface Http2Head {
  readonly method: string
  readonly target: string
  /** `host` comes first; there are no pseudo-header fields. */
  readonly headers: Headers
}

const hostName = headerNameOf('host')

/** Returns the head, or the reason for rejecting it. */
export function readHead(section: HeaderSection, bounds: HeadBounds): Http2Head | RejectionReason {
  const { method = '', scheme, path = '', host, authority = host ?? '' } = section
  // With two different hosts, a plugin and the upstream could see different requests.
  if (host !== undefined && host.toLowerCase() !== authority.toLowerCase()) return 'host'
  const target = encodeHighBytes(path)
  const fields = http1Fields(section.fields, authority)
  const reason = validateRequestHead(
    { method, url: target, httpVersion: http2Version, rawHeaders: rawOf(fields) },
    bounds,
  )
  if (reason) return reason
  return scheme === 'https' || scheme === 'http' ? { method, target, headers: new Headers(fields) } : 'target'
}

/** Puts `host` first, and joins cookies (RFC 9113, 8.2.3). */
function http1Fields(received: readonly HeaderField[], host: string): HeaderField[] {
  const fields = [createNamedField(hostName, host)]
  let cookieAt = -1
  for (const field of received) {
    if ((field.flags & headerFlags.host) !== 0) continue
    if (field.name !== 'cookie') fields.push(field)
    else if (cookieAt < 0) cookieAt = fields.push(field) - 1
    else fields[cookieAt] = joinCookies(fields[cookieAt] as HeaderField, field)
  }
  return fields
}

/** The result is a `SensitiveField` (never indexed by HPACK), since any of its parts may be. */
function joinCookies(first: HeaderField, second: HeaderField): HeaderField {
  const value = `${first.value}; ${second.value}`
  return new SensitiveField(first.header, `cookie: ${value}\r\n`, value)
}
