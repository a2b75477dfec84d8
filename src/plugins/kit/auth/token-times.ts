// Checks the claims of a token that are times, in seconds since 1970.
import type { Json, JsonObject } from '../../../base/json.ts'

type TimeClaim = 'exp' | 'nbf'

const timeClaims: readonly TimeClaim[] = ['exp', 'nbf']

/** A signer's clock may be this far ahead, unless the configuration requires `nbf`. */
const skewSeconds = 60

/**
 * Returns the errors by claim, or undefined without an error. A claim that the token has is always checked
 * (RFC 7519, 4.1.4 and 4.1.5).
 * @param required  the claims that the token must have
 */
export function validateTimeClaims(
  claims: JsonObject,
  required: readonly TimeClaim[],
  nowMs: number,
): Readonly<Record<string, string>> | undefined {
  let errors: Record<string, string> | undefined
  for (const name of timeClaims) {
    const error = validateTime(name, claims[name] ?? null, required.includes(name), nowMs / 1000)
    if (error !== undefined) errors = { ...errors, [name]: error }
  }
  return errors
}

export function isTime(value: Json | undefined): value is number {
  // `JSON.parse` turns too large numbers into Infinity.
  return typeof value === 'number' && Number.isFinite(value)
}

function validateTime(name: TimeClaim, at: Json, isRequired: boolean, now: number): string | undefined {
  if (!isTime(at)) return at === null && !isRequired ? undefined : 'must be a number'
  if (name === 'exp') return at > now ? undefined : 'token expired'
  return at <= now + (isRequired ? 0 : skewSeconds) ? undefined : 'token not valid yet'
}
