// Checks whether a request meets the conditions of a routing candidate (a route, or one path of a route).
import { foldCase } from '../../../base/letter-case.ts'
import { type Candidate, type FurtherConditions, hostsOf } from './candidate.ts'
import { isExpressionMet, isExpressionMetLoosely, type Quantifier } from './expression-evaluation.ts'
import { isHeaderMet } from './header-condition.ts'
import { isNameMatch, type NamePattern, parseNamePattern } from './name-pattern.ts'
import type { RequestAttributes } from './request-attributes.ts'
import type { Attribute, Route } from './route.ts'
import { attributeOf, unmetTerms } from './route-expression.ts'

/** Checks all conditions except for host names without a port, which the index lookup has already matched. */
export function isMet(candidate: Candidate, request: RequestAttributes): boolean {
  const { path, methods, further } = candidate
  if (!request.path.startsWith(path)) return false
  if (methods && !methods.includes(request.method)) return false
  if (!further) return true
  return (
    areNamesAndHeadersMet(further, request) &&
    isRestOfPathMet(further, path, request) &&
    (!further.expression || isExpressionMet(further.expression, request))
  )
}

/**
 * Like `isMet`, but as Express and other frameworks match: regardless of the path's case and final slash, and
 * with one value of a repeated header or parameter.
 * @param request  its path starts with the candidate's, in any case
 * @param paths    from `loosePathsOf`
 */
export function isMetLoosely(
  { methods, further }: Candidate,
  request: RequestAttributes,
  paths: readonly string[],
  quantifier: Quantifier,
): boolean {
  if (methods && !methods.includes(request.method)) return false
  if (!further) return true
  const { regex, expression } = further
  return (
    areNamesAndHeadersMet(further, request) &&
    (!regex || paths.some((path) => regex.matchesFolded(path))) &&
    (!expression || isExpressionMetLoosely(expression, request, paths, quantifier))
  )
}

export function loosePathsOf(path: string): string[] {
  const folded = foldCase(path)
  return folded !== '/' && folded.endsWith('/') ? [folded, folded.slice(0, -1)] : [folded]
}

function areNamesAndHeadersMet(further: FurtherConditions, request: RequestAttributes): boolean {
  return (
    (!further.hosts || further.hosts.some((host) => isHostMet(host, request))) &&
    isServerNameMet(further, request) &&
    further.headers.every((condition) => isHeaderMet(condition, request.headers))
  )
}

/** Returns all attributes that keep a candidate from matching. */
export function unmetAttributes(candidate: Candidate, request: RequestAttributes): Attribute[] {
  const { path, methods, further } = candidate
  const terms = further?.expression ? unmetTerms(further.expression, request) : []
  if (terms.length > 0) return [...new Set(terms.map(attributeOf))]
  const hosts = hostsOf(candidate)
  const isMetBy: Readonly<Partial<Record<Attribute, boolean>>> = {
    methods: !methods || methods.includes(request.method),
    hosts: hosts.length === 0 || hosts.some((host) => isHostMet(host, request)),
    headers: !further || further.headers.every((condition) => isHeaderMet(condition, request.headers)),
    snis: !further || isServerNameMet(further, request),
    paths: request.path.startsWith(path) && (!further || isRestOfPathMet(further, path, request)),
  }
  return (Object.keys(isMetBy) as Attribute[]).filter((attribute) => !isMetBy[attribute])
}

function isRestOfPathMet(
  { regex, isExactPath }: FurtherConditions,
  prefix: string,
  { path }: RequestAttributes,
): boolean {
  return isExactPath ? path.length === prefix.length : !regex || regex.matches(path)
}

export function isHostMet(host: NamePattern, { hostName, port }: RequestAttributes): boolean {
  if (hostName === undefined) return false
  return (host.port === undefined || host.port === port) && isNameMatch(host, hostName)
}

/** Returns the value of `hosts` that matched, an exact name if there is one. */
export function matchedHost({ hosts }: Route, request: RequestAttributes): string | undefined {
  if (!hosts || hosts.length < 2) return hosts?.[0]
  const matching = hosts.filter((host) => isHostMet(parseNamePattern(host), request))
  return matching.find((host) => !host.includes('*')) ?? matching[0]
}

/** Without TLS there is no name to compare, and the attribute counts as matched. */
function isServerNameMet({ serverNames }: FurtherConditions, { serverName }: RequestAttributes): boolean {
  if (!serverNames || serverName === undefined) return true
  return serverNames.some((one) => isNameMatch(one, serverName))
}
