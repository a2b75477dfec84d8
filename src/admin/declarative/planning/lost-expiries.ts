// Warns when a file removes the expiry of a credential. A `ttl` is often set through the Admin API to retire
// a key, and applying a file without it makes the key valid forever.
import { ExpiryRemoved } from '../errors.ts'
import { locationOf } from '../yaml/source-locations.ts'
import type { Change } from './plan.ts'

export function describeLostExpiries(changes: readonly Change[], nowMs: number): ExpiryRemoved[] {
  return changes.flatMap(({ before, after, entry, label }) => {
    if (!entry || !before?.expires_at || !after || after.expires_at) return []
    const expiresAtMs = Number(before.expires_at)
    const expiresAt = new Date(expiresAtMs).toISOString()
    const location = { ...locationOf(entry.source), entity: label, field: 'ttl' }
    if (expiresAtMs <= nowMs)
      return new ExpiryRemoved(
        `it expired at ${expiresAt}, and the file makes it valid again`,
        location,
        'to retire it, remove it from the file',
      )
    // In a file, a `ttl` counts from the creation of the row.
    const ttl = Math.round(expiresAtMs / 1000 - Number(after.created_at))
    return new ExpiryRemoved(
      `the file removes the ttl, so it no longer expires at ${expiresAt}`,
      location,
      `to keep that expiry, set ttl: ${ttl}`,
    )
  })
}
