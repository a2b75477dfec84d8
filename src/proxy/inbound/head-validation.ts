// Validates requests more strictly than node:http, and maps node:http's parse errors to rejection reasons.
import type { IncomingMessage, ServerOptions } from 'node:http'
import { codeOf } from '../../base/errors.ts'
import { http } from '../../base/http/http.ts'
import type { RejectionReason } from '../http/errors.ts'
import { canBeField } from '../http/header-field.ts'
import { http2Version } from '../http/request.ts'
import type { HeadBounds } from './limits.ts'
import { isUnencodedTarget } from './unencoded-target.ts'

/** Options that make node:http parse strictly. */
export function strictOptions({ headBytesMax, requestLineBytesMax }: HeadBounds): ServerOptions {
  return {
    insecureHTTPParser: false,
    // `HttpInbound` enforces the timeouts, and `validateHead` checks the Host header.
    headersTimeout: 0,
    requestTimeout: 0,
    requireHostHeader: false,
    // The limit includes the target. By allowing the sum of both limits, it lets `validateHead` report
    // whether the target or the headers are too long.
    maxHeaderSize: headBytesMax + requestLineBytesMax,
  }
}

type Head = Pick<IncomingMessage, 'method' | 'url' | 'httpVersion' | 'rawHeaders'>

/** Returns undefined for a valid head. */
export function validateHead(head: Head, bounds: HeadBounds): RejectionReason | undefined {
  // The parser also accepts HTTP/0.9, HTTP/2.0 and the methods of RTSP.
  if (head.httpVersion !== '1.1' && head.httpVersion !== '1.0') return 'version'
  return validateRequestHead(head, bounds)
}

/** Like `validateHead`, but without the HTTP version check. */
export function validateRequestHead(head: Head, bounds: HeadBounds): RejectionReason | undefined {
  if (!methods.has(head.method as string))
    return head.method === 'CONNECT' && /^[^/]/.test(head.url as string) ? 'tunnel' : 'method'
  return validateTarget(head, bounds) ?? validateFields(head, bounds)
}

/**
 * TRACE would show clients the headers that the gateway sends to the upstream, and CONNECT would open a
 * tunnel.
 */
const methods = new Set(http.METHODS.filter((method) => method !== 'TRACE' && method !== 'CONNECT'))

function validateTarget(
  { method, url }: Head,
  { requestLineBytesMax }: HeadBounds,
): RejectionReason | undefined {
  const target = url as string
  const lineBytes = (method as string).length + target.length + '  HTTP/1.1'.length
  if (lineBytes > requestLineBytesMax) return 'long-line'
  // Some servers end the path at `#`, others don't.
  if (target.includes('#')) return 'target'
  if (target.startsWith('/')) return undefined
  const authority = /^https?:\/\/([^/?]*)/i.exec(target)?.[1]
  // Other target forms are rejected later, by the resolver.
  return authority !== undefined && !hostPattern.test(authority) ? 'target' : undefined
}

/**
 * A host with an optional port (RFC 3986, 3.2.2). Userinfo is not allowed, since some servers mistake it for
 * the host.
 */
const hostPattern = /^(?:[\w.~!$&'()*+,;=%-]+|\[[\da-f:.]+\])(?::\d{0,5})?$/i

/** Fields for framing and routing must occur once, and have one meaning. */
function validateFields(
  { httpVersion, rawHeaders: raw }: Head,
  bounds: HeadBounds,
): RejectionReason | undefined {
  if (raw.length > 2 * bounds.fieldsMax) return 'large-head'
  let bytes = 0
  let hosts = 0
  let codings = 0
  for (let i = 0; i < raw.length; i += 2) {
    const name = raw[i] as string
    const value = raw[i + 1] as string
    const lineBytes = name.length + value.length + ': \r\n'.length
    // HTTP/2 has a field for each cookie, and the gateway has joined them.
    if (lineBytes > bounds.fieldLineBytesMax && !(httpVersion === http2Version && name === 'cookie'))
      return 'large-head'
    bytes += lineBytes
    // HTTP/2 checks a field once, and not for each request that refers to it.
    if (httpVersion !== http2Version && !canBeField(name, value)) return 'syntax'
    let reason: RejectionReason | undefined
    // Comparing lengths first rules out most names.
    if (name.length === 4 && equalsIgnoreCase(name, 'host'))
      reason = ++hosts > 1 ? 'host' : validateHost(value)
    else if (name.length === 17 && equalsIgnoreCase(name, 'transfer-encoding'))
      reason = ++codings > 1 || httpVersion === '1.0' ? 'framing' : validateCoding(value)
    else if (name.length === 14 && equalsIgnoreCase(name, 'content-length')) reason = validateLength(value)
    else if (name.length === 15 && equalsIgnoreCase(name, 'x-host-override'))
      reason = value === '' ? undefined : validateHost(value)
    else if (name.length === 6 && httpVersion !== '1.0' && equalsIgnoreCase(name, 'expect'))
      reason = value === '' || equalsIgnoreCase(value, '100-continue') ? undefined : 'expectation'
    if (reason) return reason
  }
  if (bytes > bounds.headBytesMax) return 'large-head'
  return hosts === 0 && httpVersion !== '1.0' ? 'host' : undefined
}

/** Compares case-insensitively. */
function equalsIgnoreCase(text: string, lower: string): boolean {
  return text === lower || text.toLowerCase() === lower
}

function validateHost(value: string): RejectionReason | undefined {
  return isHost(value) ? undefined : 'host'
}

/** @param value  the `Host` value, without surrounding whitespace */
export function isHost(value: string): boolean {
  return hostPattern.test(value)
}

/**
 * Only `chunked` is accepted. The gateway does not forward other transfer codings in the header, so the
 * upstream would misread the body.
 */
function validateCoding(value: string): RejectionReason | undefined {
  if (equalsIgnoreCase(value, 'chunked')) return undefined
  return /^(?:x-)?(?:gzip|compress|deflate)[ \t]*,[ \t]*chunked$/i.test(value) ? 'coding' : 'unknown-coding'
}

/** Larger numbers are not exact as a double, so some upstreams would misread them. */
function validateLength(value: string): RejectionReason | undefined {
  return Number(value) > Number.MAX_SAFE_INTEGER ? 'framing' : undefined
}

/** Returns why the parser rejected a request; undefined if the client disconnected or caused no error. */
export function rejectionReasonOf(error: Error): RejectionReason | undefined {
  const code = codeOf(error) ?? ''
  // Data after the last request of a connection is ignored (RFC 9112, 9.6).
  if (code === 'ECONNRESET' || code === 'HPE_CLOSED_CONNECTION') return undefined
  if (code === 'HPE_INVALID_VERSION' && 'reason' in error && error.reason === 'Invalid HTTP version')
    return 'version'
  if (isUnencodedTarget(error)) return 'unencoded'
  return reasonOfCode[code] ?? 'syntax'
}

const reasonOfCode: Readonly<Record<string, RejectionReason>> = {
  HPE_HEADER_OVERFLOW: 'large-head',
  HPE_CHUNK_EXTENSIONS_OVERFLOW: 'chunk-extensions',
  HPE_INVALID_CHUNK_SIZE: 'framing',
  HPE_INVALID_CONTENT_LENGTH: 'framing',
  HPE_INVALID_TRANSFER_ENCODING: 'framing',
  HPE_UNEXPECTED_CONTENT_LENGTH: 'framing',
  // The connection preface of HTTP/2.
  HPE_PAUSED_H2_UPGRADE: 'version',
}

/**
 * Returns the `Accept` header of a head that node:http could not parse, if it is in the chunk that caused the
 * error.
 */
export function unparsedAccept(error: Error | undefined): string | undefined {
  const { rawPacket } = (error ?? {}) as { rawPacket?: Buffer }
  return /\naccept:(.*)\r/i.exec(rawPacket?.toString('latin1') ?? '')?.[1]
}
