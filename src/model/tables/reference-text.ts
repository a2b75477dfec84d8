// Recognizes strings that were meant as a vault reference. Everybody who reads the configuration can see such
// a string, so it is never a secret itself.
import type { Json } from '../../base/json.ts'

export const referenceStart = '{vault://'

/**
 * Also true for a reference that no vault will replace, as it has other text around it, and for a list that
 * has one.
 */
export function isMeantAsReference(value: Json | undefined): boolean {
  if (Array.isArray(value)) return value.some(isMeantAsReference)
  return typeof value === 'string' && value.includes(referenceStart)
}

/** The rest of an error message that begins with the name of a secret field. */
export const referenceNotAllowedMessage = 'cannot be a vault reference: provide the secret itself'
