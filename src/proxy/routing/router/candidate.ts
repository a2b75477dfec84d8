// A candidate is the unit that the router matches against a request: a route, or a part of it. Kong splits a
// route whose `paths` have several lengths, or prefixes and regular expressions, and each part has a priority
// of its own. Here every value of `paths` is a candidate, and those of one part share id and priority. A
// route with an expression has a candidate for each of its keys (expression-keys.ts).
//
// There is a candidate for each path of each route, so rarely used conditions are in a separate object to
// save memory.
import { hash } from 'node:crypto'
import type { Expression } from '../../../model/expression/expression.ts'
import { PathRegex } from '../../../model/regex/path-regex.ts'
import { expressionPriority, type Priority, priorityOf } from '../../../model/routes/priority.ts'
import type { CachedPlan } from '../plans/route-plan.ts'
import { keysOf } from './expression-keys.ts'
import { type HeaderCondition, headerConditions } from './header-condition.ts'
import { type NamePattern, parseNamePattern } from './name-pattern.ts'
import { isForRequests, type Route } from './route.ts'
import { conditionOf } from './route-expression.ts'

export interface Candidate extends Priority {
  readonly route: Route
  /** The route's id, or that of the part. */
  readonly id: string
  /**
   * Index in `paths`, or among the keys of an expression. Of several regular expressions of one route, the
   * first that matches counts.
   */
  readonly rank: number
  /** The path has to start with this. */
  readonly path: string
  readonly methods: readonly string[] | undefined
  readonly further: FurtherConditions | undefined
  /**
   * `RoutePlans` caches the route's resolved service and plugins here, which avoids a map as large as the
   * table.
   */
  plan: CachedPlan | undefined
}

export interface FurtherConditions {
  /**
   * Set if a host has a port, or if the hosts do not come from the route's `hosts`. Otherwise, having found
   * the candidate by its host already proves the match.
   */
  readonly hosts: readonly NamePattern[] | undefined
  readonly serverNames: readonly NamePattern[] | undefined
  readonly headers: readonly HeaderCondition[]
  readonly regex: PathRegex | undefined
  /**
   * True if the request's path has to equal `path`. That way a request for `/shop-17` does not evaluate the
   * expression of a route for `/shop-1`.
   */
  readonly isExactPath: boolean
  readonly expression: Expression | undefined
}

/** Returns an empty array for a route that no request can match. */
export function candidatesOf(route: Route): Candidate[] {
  if (!isForRequests(route)) return []
  return route.expression ? expressionCandidates(route) : attributeCandidates(route)
}

/** Returns the host patterns of which the request must match one; empty for any host. */
export function hostsOf({ route, further }: Candidate): readonly NamePattern[] {
  return further?.hosts ?? route.hosts?.map(parseNamePattern) ?? []
}

function expressionCandidates(route: Route): Candidate[] {
  const expression = conditionOf(route)
  const { tier, withinTier } = expressionPriority(route.priority ?? 0)
  return keysOf(expression).map(({ host, path, isExactPath, header }, rank) => {
    const headers = header ? [header] : noFurtherConditions.headers
    const further = {
      hosts: host && [host],
      serverNames: undefined,
      headers,
      regex: undefined,
      isExactPath,
      expression,
    }
    return { route, id: route.id, tier, withinTier, rank, path, methods: undefined, further, plan: undefined }
  })
}

function attributeCandidates(route: Route): Candidate[] {
  const attributes = [route.methods, route.hosts, Object.keys(route.headers ?? {}), route.snis, route.paths]
  const input = {
    attributes: attributes.filter((values) => values && values.length > 0).length,
    headers: Object.keys(route.headers ?? {}).length,
    hasPlainHosts: nonEmpty(route.hosts)?.every((host) => !host.includes('*')) ?? false,
  }
  if (input.attributes === 0) return []
  const methods = nonEmpty(route.methods)
  const shared = furtherConditions(route)
  return partsOf(route).flatMap(({ id, paths }) => {
    const isRegex = paths[0]?.startsWith(PathRegex.mark) ?? false
    const { tier, withinTier } = priorityOf({
      ...input,
      isRegex,
      regexPriority: route.regex_priority ?? 0,
      pathLength: Buffer.byteLength(paths[0] ?? ''),
    })
    return paths.map((value) => {
      const rank = route.paths?.indexOf(value) ?? 0
      if (!isRegex)
        return { route, id, tier, withinTier, rank, path: value, methods, further: shared, plan: undefined }
      const regex = new PathRegex(value)
      const further = { ...(shared ?? noFurtherConditions), regex }
      return { route, id, tier, withinTier, rank, path: regex.beginning, methods, further, plan: undefined }
    })
  })
}

const noFurtherConditions: FurtherConditions = {
  hosts: undefined,
  serverNames: undefined,
  headers: [],
  regex: undefined,
  isExactPath: false,
  expression: undefined,
}

function nonEmpty<T>(values: readonly T[] | null | undefined): readonly T[] | undefined {
  return values && values.length > 0 ? values : undefined
}

function furtherConditions({ hosts, snis, headers }: Route): FurtherConditions | undefined {
  const hostPatterns = hosts?.map(parseNamePattern)
  const further = {
    hosts: hostPatterns?.some(({ port }) => port !== undefined) ? hostPatterns : undefined,
    serverNames: nonEmpty(snis)?.map(parseNamePattern),
    headers: headerConditions(headers ?? {}),
    regex: undefined,
    isExactPath: false,
    expression: undefined,
  }
  return further.hosts || further.serverNames || further.headers.length > 0 ? further : undefined
}

interface Part {
  readonly id: string
  /** Regular expressions, or prefixes of one length; `['']` for a route without paths. */
  readonly paths: readonly string[]
}

function partsOf({ id, paths }: Route): Part[] {
  if (!paths || paths.length === 0) return [{ id, paths: [''] }]
  const kindOf = (path: string) =>
    path.startsWith(PathRegex.mark) ? PathRegex.mark : Buffer.byteLength(path)
  const parts = [...Map.groupBy(new Set(paths), kindOf).values()]
  return parts.map((part, i) => ({ id: parts.length === 1 ? id : partId(id, i + 1), paths: part }))
}

/** Kong's namespace for the ids of parts. */
const partNamespace = Buffer.from('7f145bf90dce4f9198ebdebbce4b9f6b', 'hex')

/**
 * A version 5 UUID (RFC 9562, 5.5). It decides ties with other routes, so it has to be the same id that Kong
 * generates.
 */
function partId(routeId: string, number: number): string {
  const bytes = hash('sha1', Buffer.concat([partNamespace, Buffer.from(`${routeId}#${number}`)]), 'buffer')
  bytes[6] = ((bytes[6] as number) & 0x0f) | 0x50
  bytes[8] = ((bytes[8] as number) & 0x3f) | 0x80
  return bytes.toString('hex', 0, 16).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

/** Below zero if `a` wins. Zero only for the same path of the same route. */
export function compareCandidates(a: Candidate, b: Candidate): number {
  return comparePriorities(a, b) || (a.id === b.id ? a.rank - b.rank : a.id > b.id ? -1 : 1)
}

/** Like `compareCandidates`, but zero for a tie that the ids would break. */
export function comparePriorities(a: Candidate, b: Candidate): number {
  return b.tier - a.tier || b.withinTier - a.withinTier
}
