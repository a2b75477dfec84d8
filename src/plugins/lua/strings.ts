// Strings as Lua and nginx read and write them. Code that handles subsets of Lua without the runtime uses
// these helpers too, so this file must not load the runtime.
import { unescapeBytes } from '../../base/http/query.ts'

const beyondAscii = /[^\0-\x7f]/

/** Encodes a string as UTF-8, with one character per byte. */
export function toBytes(text: string): string {
  return beyondAscii.test(text) ? Buffer.from(text).toString('latin1') : text
}

/** Decodes a Lua string (one character per byte) as UTF-8. */
export function toText(bytes: string): string {
  return beyondAscii.test(bytes) ? Buffer.from(bytes, 'latin1').toString() : bytes
}

/** Writes a number as LuaJIT does, which is C's `%.14g`. */
export function formatNumber(value: number): string {
  if (Number.isInteger(value) && Math.abs(value) < 1e14) return Object.is(value, -0) ? '-0' : String(value)
  if (Number.isNaN(value)) return 'nan'
  if (!Number.isFinite(value)) return value > 0 ? 'inf' : '-inf'
  return formatDigits(value, 14)
}

/** C's `%.<digits>g` of a finite number. */
export function formatDigits(value: number, digits: number): string {
  const [mantissa = '', power = ''] = value.toExponential(digits - 1).split('e')
  const exponent = Number(power)
  if (exponent >= -4 && exponent < digits) return withoutZeros(value.toFixed(digits - 1 - exponent))
  return `${withoutZeros(mantissa)}e${power[0]}${power.slice(1).padStart(2, '0')}`
}

function withoutZeros(decimal: string): string {
  return decimal.includes('.') ? decimal.replace(/\.?0*$/, '') : decimal
}

export function unescapeComponent(bytes: string): string {
  return /[+%]/.test(bytes) ? unescapeBytes(Buffer.from(bytes, 'latin1')).toString('latin1') : bytes
}

/**
 * Returns the names and values of a query. A name without `=` has the value true.
 * @param parts  the query, split at `&`
 */
export function argumentPairs(parts: readonly string[]): [name: string, value: string | true][] {
  const pairs = parts.map((part): [string, string | true] => {
    const equalsIndex = part.indexOf('=')
    if (equalsIndex < 0) return [unescapeComponent(part), true]
    return [unescapeComponent(part.slice(0, equalsIndex)), unescapeComponent(part.slice(equalsIndex + 1))]
  })
  return pairs.filter(([name]) => name !== '')
}
