// Decides between a route and a Kong 0.8 API that both match a request. The API keeps the request unless the
// route is more exact, so that a new route cannot make requests bypass the plugins that ran for them before.

import { comparisonsOf, type Expression } from '../../../model/expression/expression.ts'
import type { Exactness } from '../../pipeline/match.ts'
import type { Candidate } from './candidate.ts'
import { matchedHost } from './conditions.ts'
import type { RequestAttributes } from './request-attributes.ts'

export function exactnessOf({ route, path, further }: Candidate, request: RequestAttributes): Exactness {
  if (further?.expression) {
    const kind = further.hosts?.[0]?.kind
    const isInexact = path === '/' || hasPathRegex(further.expression)
    return {
      host: kind === undefined ? 0 : kind === 'exact' ? 2 : 1,
      pathLength: isInexact ? 0 : path.length,
    }
  }
  const host = matchedHost(route, request)
  return {
    host: host === undefined ? 0 : host.includes('*') ? 1 : 2,
    pathLength: further?.regex || path === '/' ? 0 : path.length,
  }
}

function hasPathRegex(expression: Expression): boolean {
  return comparisonsOf(expression).some(
    ({ subject, operator }) => subject.name === 'http.path' && operator === '~',
  )
}

/** Whether `a` is more exact in one respect, and less so in none. */
export function isMoreExact(a: Exactness, b: Exactness): boolean {
  if (a.host < b.host || a.pathLength < b.pathLength) return false
  return a.host > b.host || a.pathLength > b.pathLength
}
