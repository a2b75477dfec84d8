// Splits routes into "reaches", each one combination of a host and a path, and finds the reaches that one
// request can match together. An index avoids comparing each route with all others.
import { normalizeHostName } from '../../base/net/host-name.ts'
import type { RouteRow } from '../entity-rows.ts'
import { type Expression, termsOf } from '../expression/expression.ts'
import { parseExpression } from '../expression/parser.ts'
import { PathRegex } from '../regex/path-regex.ts'
import { expressionPriority, type Priority, priorityOf } from './priority.ts'

export interface Reach extends Priority {
  readonly route: RouteRow
  /** A name without a port, which may have a wildcard. */
  readonly host: string
  /** The prefix or the regular expression. Undefined for a route with an expression. */
  readonly path?: string
  /** The path of each matching request begins with this literal prefix. */
  readonly beginning: string
  /** True if the path has to equal `beginning`. */
  readonly isExact: boolean
}

const anyHost = '*'

export function reachesOf(route: RouteRow): Reach[] {
  if (route.expression) return expressionReaches(route, route.expression)
  const hosts = route.hosts?.length ? route.hosts.map(nameOfHost) : [anyHost]
  const headers = Object.keys(route.headers ?? {})
  const attributes = [route.methods, route.hosts, headers, route.snis, route.paths]
  return (route.paths?.length ? route.paths : ['']).flatMap((path) => {
    const isRegex = path.startsWith(PathRegex.mark)
    const beginning = isRegex ? new PathRegex(path).beginning : path
    const { tier, withinTier } = priorityOf({
      attributes: attributes.filter((values) => values?.length).length,
      headers: headers.length,
      hasPlainHosts: hosts.every((host) => !host.includes('*')),
      isRegex,
      regexPriority: route.regex_priority ?? 0,
      pathLength: Buffer.byteLength(path),
    })
    const isExact = path === `~${beginning}$`
    return hosts.map((host) => ({ route, host, path, beginning, isExact, tier, withinTier }))
  })
}

function nameOfHost(host: string): string {
  return normalizeHostName(host.replace(/:\d+$/, ''))
}

/** Only plain comparisons of the host and the path narrow the reach of an expression. */
function expressionReaches(route: RouteRow, source: string): Reach[] {
  const expression = parseExpression(source)
  if (expression instanceof SyntaxError) return []
  return (expression.kind === 'or' ? expression.parts : [expression]).map((part) => {
    const exactPath = operandIn(part, 'http.path', '==')
    return {
      route,
      host: nameOfHost(operandIn(part, 'http.host', '==') ?? anyHost),
      beginning: exactPath ?? operandIn(part, 'http.path', '^=') ?? '',
      isExact: exactPath !== undefined,
      ...expressionPriority(route.priority ?? 0),
    }
  })
}

function operandIn(expression: Expression, name: string, operator: '==' | '^='): string | undefined {
  for (const term of termsOf(expression))
    if (
      term.kind === 'comparison' &&
      term.subject.name === name &&
      term.operator === operator &&
      !term.isLower
    )
      return String(term.operand)
  return undefined
}

export class ReachIndex {
  /** By path prefix, then by host. All hosts with a wildcard share one list. */
  readonly #reaches = new Map<string, ReadonlyMap<string, readonly Reach[]>>()

  constructor(reaches: readonly Reach[]) {
    for (const [beginning, group] of Map.groupBy(reaches, (reach) => reach.beginning))
      this.#reaches.set(
        beginning,
        Map.groupBy(group, ({ host }) => (host.includes('*') ? anyHost : host)),
      )
  }

  /**
   * Yields the reaches that share a host with the given one, and have the same path prefix or a shorter one.
   */
  *overlapping({ host, beginning }: Reach): Generator<Reach> {
    for (let length = beginning.length; length >= 0; length--) {
      const byHost = this.#reaches.get(beginning.slice(0, length))
      if (!byHost) continue
      const lists = host.includes('*') ? byHost.values() : [byHost.get(host), byHost.get(anyHost)]
      for (const list of lists)
        for (const other of list ?? [])
          if ((!other.isExact || length === beginning.length) && sharesHost(host, other.host)) yield other
    }
  }
}

function sharesHost(one: string, other: string): boolean {
  const covers = (pattern: string, host: string) =>
    pattern.startsWith('*')
      ? host.endsWith(pattern.slice(1)) || host.endsWith('*')
      : pattern.endsWith('*') && host.startsWith(pattern.slice(0, -1))
  return one === other || covers(one, other) || covers(other, one)
}

/** Yields the pairs of reaches that share a host and a path. */
export function* pairsOf(
  reaches: readonly Reach[],
  others: readonly Reach[],
): Generator<readonly [own: Reach, other: Reach]> {
  const [index, otherIndex] = [new ReachIndex(reaches), new ReachIndex(others)]
  for (const reach of reaches) for (const other of otherIndex.overlapping(reach)) yield [reach, other]
  for (const other of others)
    for (const reach of index.overlapping(other))
      if (reach.beginning !== other.beginning) yield [reach, other]
}
