// Warns if a plan ends a credential at once, or if a credential's expiry would not survive a new database.
import { hasExpired } from '../../../model/stored.ts'
import { labelOf } from '../entry.ts'
import { ExpiryNotInFile, ExpiryPassed, type FileFault } from '../errors.ts'
import { locationOf } from '../yaml/source-locations.ts'
import { dateOf, roundingMs } from './expiries.ts'
import type { Plan } from './plan.ts'

export function describeExpiries(plan: Plan, nowMs: number): FileFault[] {
  const changed = new Set(
    plan.changes.flatMap(({ entry, before, after }) =>
      before?.expires_at === after?.expires_at ? [] : [entry],
    ),
  )
  return plan.kinds.flatMap(plan.rowsOf).flatMap(({ entry, row }): FileFault[] => {
    if (!entry || !row.expires_at) return []
    const date = new Date(Number(row.expires_at)).toISOString()
    const location = { ...locationOf(entry.source), entity: labelOf(entry), field: 'expires_at' }
    const isExpired = hasExpired(row, nowMs)
    if (isExpired && changed.has(entry))
      return [new ExpiryPassed(`${date} is in the past, so requests with it are rejected`, location)]
    const isInFile = Math.abs((dateOf(entry.fields) ?? 0) - Number(row.expires_at)) < roundingMs
    if (isInFile) return []
    const message = `it ${isExpired ? 'expired' : 'expires'} at ${date}, but only the database has that date`
    const hint = `to keep it in a new database too, ${entry.fields.ttl ? 'replace ttl with' : 'set'} expires_at: ${date}`
    return [new ExpiryNotInFile(message, location, hint)]
  })
}
