import { isUtf8 } from 'node:buffer'
import type { Json } from '../json.ts'

const [space, percent, plus] = [0x20, 0x25, 0x2b]

/** Parses a query string or form: `a=1&a=2&b` as `{ a: ['1', '2'], b: true }`. */
export function parseQuery(query: string | undefined): { [name: string]: Json } {
  if (query === undefined) return {}
  const values: { [name: string]: Json } = Object.create(null)
  for (const part of query.split('&')) {
    if (part === '') continue
    const equalsAt = part.indexOf('=')
    const name = decodeParameter(equalsAt < 0 ? part : part.slice(0, equalsAt))
    const value = equalsAt < 0 ? true : decodeParameter(part.slice(equalsAt + 1))
    const before = values[name]
    if (Array.isArray(before)) before.push(value)
    else values[name] = before === undefined ? value : [before, value]
  }
  return values
}

/** Decodes a name or a value. Text that is not valid percent-encoding stays as it is. */
export function decodeParameter(text: string): string {
  if (!text.includes('%') && !text.includes('+')) return text
  // `decodeURIComponent` only gets text that it accepts, since an exception for each field would be slow.
  if (!/%(?![0-7][\da-f])/i.test(text)) return decodeURIComponent(withSpaces(text))
  if (/%(?![\da-f]{2})/i.test(text)) return text
  const bytes = unescapeBytes(Buffer.from(text))
  return isUtf8(bytes) ? bytes.toString() : text
}

/** Decodes the valid escapes of any text, as PHP does. */
export function decodeLoosely(text: string): string {
  return /[%+]/.test(text) ? unescapeBytes(Buffer.from(text)).toString() : text
}

/** `replaceAll` allocates up to 64 bytes for each plus sign, which adds up in a large form. */
function withSpaces(text: string): string {
  if (text.length < 1024) return text.replaceAll('+', ' ')
  const bytes = Buffer.from(text)
  for (let at = 0; at < bytes.length; at++) if (bytes[at] === plus) bytes[at] = space
  return bytes.toString()
}

/** Decodes `+` and `%41` in place, and returns the result. A `%` without two hex digits stays as it is. */
export function unescapeBytes(bytes: Buffer): Buffer {
  let length = 0
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at] as number
    const escaped = byte === percent ? 16 * hexDigitOf(bytes[at + 1]) + hexDigitOf(bytes[at + 2]) : Number.NaN
    if (Number.isNaN(escaped)) bytes[length++] = byte === plus ? space : byte
    else {
      bytes[length++] = escaped
      at += 2
    }
  }
  return bytes.subarray(0, length)
}

/** Returns NaN for any other byte. */
function hexDigitOf(byte = 0): number {
  return Number.parseInt(String.fromCharCode(byte), 16)
}
