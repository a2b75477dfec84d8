// Encodes the head (request line and headers) of a request for an upstream, with framing that fits its body.

import { contentLengthOf } from '../http/content-length.ts'
import { headerFlags } from '../http/field-names.ts'
import { canBeField, createHeaderField } from '../http/header-field.ts'
import { isConnectionLogin } from './connection-login.ts'
import type { OutboundRequest } from './outbound.ts'

export interface RequestHead {
  /** Request line, headers and empty line, to be written as latin1, since each character is a byte. */
  readonly text: string
  /** Content-Length of the body; undefined if it is chunked, or if there is none. */
  readonly length: number | undefined
  /** True if the request authenticates the connection with NTLM or Negotiate (connection-login.ts). */
  readonly isLogin: boolean
}

type HeadInput = Pick<OutboundRequest, 'method' | 'target' | 'headers' | 'body' | 'upgrade'> &
  Partial<Pick<OutboundRequest, 'upstream'>>

/**
 * @param bodyBytes  length of the body, if it is known and `headers` have no Content-Length
 * @throws {TypeError} for an invalid request line or protocol, or a Content-Length that doesn't fit the body
 */
export function requestHead(
  { upstream, method, target, headers, body, upgrade }: HeadInput,
  bodyBytes?: number,
): RequestHead {
  let length: number | undefined
  let isLogin = false
  if (target === '' || notInTarget.test(target))
    throw new TypeError('the target is empty, or contains white space or a character beyond U+00FF')
  if (!bodilessMethods.has(method) && !methodPattern.test(method)) throw new TypeError('invalid method')
  let text = `${method} ${target} HTTP/1.1\r\n`
  for (const field of headers.fields) {
    const flags = field.flags & framingFlags
    let { line } = field
    if (flags !== 0) {
      // This function sets the fields for connection and framing.
      if ((flags & headerFlags.hop) !== 0) continue
      if ((flags & headerFlags.trailer) !== 0) {
        // Trailers need chunked encoding.
        if (!body || bodyBytes !== undefined || headers.has('Content-Length')) continue
      }
      if ((flags & headerFlags.authentication) !== 0) isLogin ||= isConnectionLogin(field.value)
      if ((flags & headerFlags.contentLength) !== 0) {
        if (length !== undefined) continue
        const { value } = field
        length = contentLengthOf(value)
        if (Number.isNaN(length)) throw new TypeError(`invalid Content-Length: ${value}`)
        // Some servers read a number with leading zeros as octal.
        if (value !== String(length)) line = createHeaderField(field.name, String(length)).line
      }
    }
    text += line
  }
  if (bodyBytes !== undefined) {
    length = bodyBytes
    text += `Content-Length: ${length}\r\n`
  }
  if (!body && length !== undefined && length > 0) throw new TypeError('a Content-Length without a body')
  // HTTP/1.1 implies `keep-alive`, but Kong sends it, and some HTTP/1.0 servers wait for it.
  if (upstream?.service) text += upgrade === null ? 'Connection: keep-alive\r\n' : 'Connection: keep-alive, '
  else if (upgrade !== null) text += 'Connection: '
  if (upgrade !== null) text += `Upgrade\r\n${createHeaderField('Upgrade', upgrade).line}`
  else if (body && length === undefined) text += 'Transfer-Encoding: chunked\r\n'
  // Some servers respond with 411 to a POST without a length (RFC 9110, 8.6).
  else if (!body && length === undefined && !bodilessMethods.has(method)) text += 'Content-Length: 0\r\n'
  return { text: `${text}\r\n`, length: body ? length : undefined, isLogin }
}

/** Serializes the trailers that follow the last chunk. Returns an empty string if any of them is invalid. */
export function trailerText(raw: readonly string[]): string {
  let text = ''
  for (let i = 0; i < raw.length; i += 2) {
    const name = raw[i] as string
    const value = raw[i + 1] as string
    if (!canBeField(name, value)) return ''
    text += `${name}: ${value}\r\n`
  }
  return text
}

const framingFlags =
  headerFlags.hop | headerFlags.contentLength | headerFlags.trailer | headerFlags.authentication

const bodilessMethods = new Set(['GET', 'HEAD', 'DELETE', 'OPTIONS', 'TRACE'])

const methodPattern = /^[A-Z-]+$/
const notInTarget = /[^\x21-\xff]/
