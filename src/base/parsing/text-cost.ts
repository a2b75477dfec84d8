// Estimates the memory for splitting text and for replacing its escapes. See DESIGN.md.
import { isAscii } from 'node:buffer'

/** A global `replace` or a `split` keeps each match, and the text between two matches, until it returns. */
export const bytesPerMatch = 56

/** Returns how many characters or bytes of `input` are among the ASCII `characters`. */
export function countOf(input: string | Buffer, characters: string): number {
  const isCounted = new Uint8Array(128)
  for (const character of characters) isCounted[character.charCodeAt(0)] = 1
  let count = 0
  for (let at = 0; at < input.length; at++) {
    const code = codeAt(input, at)
    if (code < isCounted.length) count += isCounted[code] as number
  }
  return count
}

/** Returns the size of `input` as a string. One character beyond Latin-1 makes V8 use two bytes for each. */
export function stringBytesOf(input: string | Buffer): number {
  const isNarrow = typeof input === 'string' ? !/[^\0-\xff]/.test(input) : isAscii(input)
  return input.length * (isNarrow ? 1 : 2)
}

/** The cost of writing `input` as a JSON string, and of two copies of the result as bytes. */
export function quotingCost(input: string | Buffer): number {
  let length = input.length
  for (let at = 0; at < input.length; at++) {
    const code = codeAt(input, at)
    // JSON writes `"` as two characters, and most control characters as six.
    if (code < 0x20) length += code === 0x0a || code === 0x0d ? 1 : 5
    else if (code === 0x22 || code === 0x5c) length++
  }
  return length * (stringBytesOf(input) > input.length ? 6 : 4)
}

/**
 * The cost of splitting and decoding a form, without the form's own text.
 * @param bytesPerField  the default suits `parseQuery`
 */
export function formCost(form: string | Buffer, bytesPerField = 220): number {
  return 4 * stringBytesOf(form) + countOf(form, '&') * bytesPerField
}

function codeAt(input: string | Buffer, at: number): number {
  return typeof input === 'string' ? input.charCodeAt(at) : (input[at] as number)
}
