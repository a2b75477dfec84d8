// Reads claims without rounding them. A 64-bit id that lost its last digits would be that of another user.
import { isObject, type Json } from '../../../base/json.ts'
import { exactDigitsOf, tryParseExact } from '../../../base/parsing/exact-json.ts'

/** These members are compared with the clock, and some issuers write the largest integer for "never". */
const timeNames = ['exp', 'nbf', 'iat', 'auth_time', 'expires_in']

/** Like `tryParseExact`, but times are always numbers. */
export function tryParseClaims(text: string): Json | undefined {
  const claims = tryParseExact(text)
  if (!isObject(claims)) return claims
  for (const name of timeNames) {
    const digits = exactDigitsOf(claims[name])
    if (digits) Object.assign(claims, { [name]: Number(digits) })
  }
  return claims
}

/** Returns undefined for anything but a string or a number. */
export function claimText(value: Json | undefined): string | undefined {
  return typeof value === 'string' || typeof value === 'number' ? String(value) : exactDigitsOf(value)
}
