// Decides when the credentials of a file expire. Only a later `expires_at` lengthens a credential's life, so
// applying a file again never restores access that has ended.
import type { Row } from '../../../base/json.ts'
import type { Entry } from '../entry.ts'

/**
 * Returns when an entry's credential expires, in ms since 1970, or null if it never does.
 * @param stored  the stored row of the same credential
 */
export function expiryOf({ fields }: Entry, stored: Row | undefined, nowMs: number): number | null {
  if (fields.expires_at) return Number(fields.expires_at)
  const storedMs = stored?.expires_at ? Number(stored.expires_at) : null
  if (!fields.ttl) return storedMs
  const wantedMs = dateOf(fields) ?? nowMs + Number(fields.ttl) * 1000
  return storedMs !== null && storedMs < wantedMs + roundingMs ? storedMs : wantedMs
}

/** Expiries are stored to the millisecond, and a `ttl` has seconds. A smaller difference is not a change. */
export const roundingMs = 1000

/** Returns the expiry that an entry has in any database, if there is one. */
export function dateOf({ expires_at, created_at, ttl }: Row): number | undefined {
  if (expires_at) return Number(expires_at)
  return created_at && ttl ? (Number(created_at) + Number(ttl)) * 1000 : undefined
}
