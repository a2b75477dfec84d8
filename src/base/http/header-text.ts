// Decodes the bytes of headers: UTF-8, or else Latin-1, which many clients send (RFC 7617, B.3).
import { isUtf8 } from 'node:buffer'

/** Decodes a header value, or a part of one, in which each character is a byte. */
export function decodeHeader(value: string): string {
  return /[\x80-\xff]/.test(value) ? decodeBytes(Buffer.from(value, 'latin1')) : value
}

export function decodeBytes(bytes: Buffer): string {
  return bytes.toString(isUtf8(bytes) ? 'utf8' : 'latin1')
}
