// Checks the claims of a token that are times, in seconds since 1970.
import type { Json, JsonObject } from '../../../base/json.ts'

/** Returns the errors by claim, or undefined without an error. */
export function validateTimeClaims(
  claims: JsonObject,
  names: readonly ('exp' | 'nbf')[],
  nowMs: number,
): Readonly<Record<string, string>> | undefined {
  let errors: Record<string, string> | undefined
  for (const name of names) {
    const error = validateTime(name, claims[name], nowMs / 1000)
    if (error !== undefined) errors = { ...errors, [name]: error }
  }
  return errors
}

export function isTime(value: Json | undefined): value is number {
  // `JSON.parse` turns too large numbers into Infinity.
  return typeof value === 'number' && Number.isFinite(value)
}

function validateTime(name: 'exp' | 'nbf', at: Json | undefined, now: number): string | undefined {
  if (!isTime(at)) return 'must be a number'
  if (name === 'exp') return at > now ? undefined : 'token expired'
  return at <= now ? undefined : 'token not valid yet'
}
