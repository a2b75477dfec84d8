// Parses Lua string literals, for the simple templates and log fields that run without the Lua runtime.
import { toBytes } from './strings.ts'

const escapes: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
}

const escapeSequence = /\\(?:(\d{1,3})|x([\da-fA-F]{2})|u\{([\da-fA-F]{1,5})\}|z[ \t-\r]*|(.))/gs

/**
 * Returns the bytes of a literal, one character for each, as LuaJIT reads them. So `"\195\164"` is one letter
 * in UTF-8. An unknown escape yields its character.
 * @param literal  with its quotes
 */
export function parseString(literal: string): string {
  return toBytes(literal.slice(1, -1)).replace(
    escapeSequence,
    (_, decimal?: string, hex?: string, point?: string, char = '') => {
      if (point) return toBytes(String.fromCodePoint(Number.parseInt(point, 16)))
      if (decimal ?? hex) return String.fromCharCode(Number(decimal ?? `0x${hex}`) & 0xff)
      return escapes[char] ?? char
    },
  )
}
