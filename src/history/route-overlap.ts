// Estimates whether two routes compete for requests. Patterns, wildcards and expressions are taken to match everything.
import type { Row } from '../base/json.ts'

/** A route that has one of these can win over a route with a longer path. */
const conditions = ['hosts', 'methods', 'headers', 'snis', 'sources', 'destinations']

/** The fields that decide which requests a route takes. */
export const matchingFields = [
  ...conditions,
  'paths',
  'protocols',
  'regex_priority',
  'expression',
  'priority',
]

/** Whether `winner` can take requests that would go to `loser` without it. */
export function canShadow(winner: Row, loser: Row): boolean {
  // Routes with an expression win over all others. Two states of one route do not compete.
  if (loser.expression && !winner.expression && winner.id !== loser.id) return false
  if (!somePair(winner, loser, 'protocols', (one, other) => isWeb(one) === isWeb(other))) return false
  if (!somePair(winner, loser, 'hosts', isSameHost)) return false
  if (!somePair(winner, loser, 'methods', (one, other) => one === other)) return false
  if (somePair(winner, loser, 'paths', liesWithin)) return true
  const isNarrower = conditions.some((field) => isSet(winner, field) && !isSet(loser, field))
  return isNarrower && somePair(loser, winner, 'paths', liesWithin)
}

/** A route without the field takes all values. */
function somePair(one: Row, other: Row, field: string, fits: (a: string, b: string) => boolean): boolean {
  if (!isSet(one, field) || !isSet(other, field)) return true
  return (one[field] as string[]).some((a) => (other[field] as string[]).some((b) => fits(a, b)))
}

function isSet(route: Row, field: string): boolean {
  const value = route[field]
  return Array.isArray(value) ? value.length > 0 : Boolean(value)
}

/** Routes for TCP, TLS and UDP have listeners of their own. */
function isWeb(protocol: string): boolean {
  return /^(http|grpc|ws)/.test(protocol)
}

function isSameHost(one: string, other: string): boolean {
  const nameOf = (host: string) => host.replace(/:\d+$/, '').toLowerCase()
  return one.includes('*') || other.includes('*') || nameOf(one) === nameOf(other)
}

function liesWithin(path: string, prefix: string): boolean {
  return path.startsWith(prefix) || path.startsWith('~') || prefix.startsWith('~')
}
