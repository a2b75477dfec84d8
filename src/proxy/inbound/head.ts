// Serializes HTTP/1.1 response heads (status line and headers) for the cases in which node:http cannot be
// used.
import { http } from '../../base/http/http.ts'
import { notInValue } from '../http/header-field.ts'
import type { Headers } from '../http/headers.ts'
import { isBodilessStatus } from '../http/response-encoding.ts'

/**
 * Returns status line, headers and empty line, to be written as latin1, since each character is a byte.
 * @param reason  if undefined or invalid, the default reason phrase is used
 */
export function headText(status: number, reason: string | undefined, { fields }: Headers): string {
  let text = `HTTP/1.1 ${status} ${reasonPhraseOf(status, reason)}\r\n`
  for (const { line } of fields) text += line
  return `${text}\r\n`
}

/** Returns the last chunk, with trailers. */
export function lastChunk({ fields }: Headers): string {
  let text = '0\r\n'
  for (const { line } of fields) text += line
  return `${text}\r\n`
}

/**
 * Accepts the same numbers as node:http.
 * @throws {RangeError} for an invalid status
 */
export function statusOf(given: number): number {
  const status = given | 0
  if (status < 100 || status > 999) throw new RangeError(`no status of HTTP: ${given}`)
  return status
}

/** Largest body that is written as one string together with its head. node:net would copy larger strings. */
export const inlineBodyBytesMax = 16 * 1024

/** Returns one character for each byte. */
export function latin1(bytes: Uint8Array): string {
  const buffer = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  return buffer.toString('latin1')
}

/** True if trailers can follow the body of an HTTP/1.1 response: they need chunked encoding. */
export function canHaveTrailers(method: string, status: number, headers: Headers): boolean {
  return method !== 'HEAD' && !isBodilessStatus(status) && !headers.has('Content-Length')
}

/** Returns `reason` if it is a valid phrase, otherwise the default reason phrase. */
export function reasonPhraseOf(status: number, reason: string | undefined): string {
  const isPhrase = reason !== undefined && reason !== '' && !notInValue.test(reason)
  return isPhrase ? reason : (http.STATUS_CODES[status] ?? 'Unknown')
}
