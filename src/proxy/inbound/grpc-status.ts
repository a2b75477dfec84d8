// Responses to gRPC clients in place of plain HTTP errors. gRPC libraries read the status from the
// `grpc-status` header (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md, "Responses").
import { grpcCodes, unknownCode } from '../../base/http/grpc-codes.ts'
import { http } from '../../base/http/http.ts'
import { tryParseObject } from '../../base/json.ts'
import { flagsOf, headerFlags } from '../http/field-names.ts'
import type { Headers } from '../http/headers.ts'

/**
 * The gRPC status codes that clients derive from plain HTTP statuses (http-grpc-status-mapping.md in gRPC's
 * docs).
 */
const plainResponseCodes: typeof grpcCodes = {
  400: 13,
  401: 16,
  403: 7,
  404: 12,
  429: 14,
  502: 14,
  503: 14,
  504: 14,
}

/**
 * Adds to a plain HTTP response from an upstream the `grpc-status` that a gRPC client would derive without
 * the gateway.
 */
export function addCodeIfPlain(status: number, headers: Headers): void {
  if (status !== 200 && !isGrpc(headers) && !headers.has('grpc-status'))
    headers.set('grpc-status', String(plainResponseCodes[status] ?? unknownCode))
}

/** False also for a `grpc-status` with an HTTP status other than 200, which Go's client does not read. */
export function isGrpcResponse(status: number, headers: Headers): boolean {
  return isGrpc(headers) && (status === 200 || !headers.has('grpc-status'))
}

/** @param headers  of a request or a response */
export function isGrpc(headers: Headers): boolean {
  const type = headers.get('content-type')
  return type !== undefined && /^application\/grpc(?:$|[+;])/i.test(type)
}

/**
 * Returns the headers of a gRPC Trailers-Only response, which has no body.
 * @param raw   headers of the response that it replaces, whose `grpc-status` and `grpc-message` are kept
 * @param body  the available part of that response's body
 */
export function trailersOnlyHeaders(
  status: number,
  raw: readonly string[],
  body: Uint8Array | undefined,
): string[] {
  const head = [':status', '200', 'content-type', 'application/grpc']
  for (let i = 0; i < raw.length; i += 2) {
    const name = (raw[i] as string).toLowerCase()
    const isAboutBody = (flagsOf(name) & (headerFlags.contentLength | headerFlags.trailer)) !== 0
    if (!isAboutBody && !['content-type', 'content-encoding', ':status'].includes(name))
      head.push(name, raw[i + 1] as string)
  }
  const has = (wanted: string) => head.some((name, i) => i % 2 === 0 && name === wanted)
  const fields = grpcStatusFields(status, messageOf(body))
  if (!has('grpc-status')) head.push(...fields.slice(0, 2))
  if (!has('grpc-message')) head.push(...fields.slice(2))
  return head
}

/** Returns gRPC's fields for an HTTP status, as alternating names and values. */
export function grpcStatusFields(status: number, message = http.STATUS_CODES[status] ?? ''): string[] {
  return ['grpc-status', String(grpcCodes[status] ?? unknownCode), 'grpc-message', percentEncode(message)]
}

/** The gateway and its plugins send JSON with a message, or text. */
function messageOf(body: Uint8Array | undefined): string | undefined {
  const text = body === undefined ? '' : Buffer.from(body).toString().trim()
  if (text === '' || text.length > messageCharsMax || text.startsWith('<')) return undefined
  const message = tryParseObject(text)?.message
  return typeof message === 'string' ? message : text
}

/** A longer body is treated as an error page, and is not used as `grpc-message`. */
const messageCharsMax = 1000

/** Percent-encodes UTF-8, except printable ASCII. */
function percentEncode(message: string): string {
  const bytes = [...Buffer.from(message)]
  return bytes.map((byte) => (isPlain(byte) ? String.fromCharCode(byte) : `%${hex(byte)}`)).join('')
}

function isPlain(byte: number): boolean {
  return byte >= 0x20 && byte <= 0x7e && byte !== 0x25
}

function hex(byte: number): string {
  return byte.toString(16).toUpperCase().padStart(2, '0')
}
