// Response heads as text, where node:http has no function for them.
import { http } from '../../base/http/http.ts'
import { notInValue } from '../http/header-field.ts'
import type { Headers } from '../http/headers.ts'
import { isBodilessStatus } from '../http/response-encoding.ts'

/**
 * Returns status line, headers and empty line, to be written as latin1, since each character is a byte.
 * @param reason  undefined or invalid: the usual phrase
 */
export function headText(status: number, reason: string | undefined, { fields }: Headers): string {
  let text = `HTTP/1.1 ${status} ${phraseOf(status, reason)}\r\n`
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

/** Largest body that is written as text together with its head. node:net would copy larger texts. */
export const textMax = 16 * 1024

/** Returns one character for each byte. */
export function latin1(bytes: Uint8Array): string {
  const buffer = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  return buffer.toString('latin1')
}

/** True if trailers can follow the body of an HTTP/1.1 response: they need chunks. */
export function canHaveTrailers(method: string, status: number, headers: Headers): boolean {
  return method !== 'HEAD' && !isBodilessStatus(status) && !headers.has('Content-Length')
}

/** Returns `reason` if it is a valid phrase, else the usual one. */
export function phraseOf(status: number, reason: string | undefined): string {
  const isPhrase = reason !== undefined && reason !== '' && !notInValue.test(reason)
  return isPhrase ? reason : (http.STATUS_CODES[status] ?? 'Unknown')
}
