// Keeps a request from reaching a guarded page through a route that lacks the guard. A guard is a plugin that
// can reject a request.
//
// The router compares paths exactly, and many servers do not: Tomcat serves `/;/admin` as `/admin`, and
// Express does so with `/Admin/`. A request is rejected if such a reading selects a "rival": a route to the
// same server with a guard that the matched route lacks, or has with another configuration.
import { isDeepStrictEqual } from 'node:util'
import { foldCase } from '../../base/letter-case.ts'
import { memoize } from '../../base/memoize.ts'
import { type Address, canonicalHost } from '../../base/net/address.ts'
import { declaredRole, isSecurityRole } from '../../model/plugin-traits.ts'
import { type ShippedPhases, traitsKey } from '../../plugins/api/shipped.ts'
import { PathAmbiguous } from '../http/errors.ts'
import type { UpstreamUrl } from '../http/upstream.ts'
import { readingsOf } from '../pipeline/path-readings.ts'
import type { Chain, PluginChains, PluginStep } from '../pipeline/plugin-chains.ts'
import type { ChainOf, RoutePlan } from './plans/route-plan.ts'
import type { RoutePlans } from './plans/route-plans.ts'
import type { RouteTables } from './plans/route-tables.ts'
import { splitsSegment, strippedPath } from './plans/upstream-request.ts'
import type { Candidate } from './router/candidate.ts'
import { isMet, isMetLoosely, loosePathsOf } from './router/conditions.ts'
import type { RequestAttributes } from './router/request-attributes.ts'
import { hasNegation } from './router/route.ts'
import type { RouteMatch } from './router/route-index.ts'

export interface GuardCheckOptions {
  readonly tables: RouteTables
  readonly chains: PluginChains
  /** Resolves a service to its target addresses. The list is empty if the DNS lookup fails. */
  readonly addressesOf: (service: UpstreamUrl) => Promise<readonly Address[]>
}

/** A route with a guard that the matched route lacks. It is a rival if it has the same server. */
interface GuardedRoute {
  readonly plan: RoutePlan
  readonly guard: string
  /** True if a plugin on either route can choose another server than its service's. */
  readonly isServerUnknown: boolean
}

/** Matches the normalized paths that can have other readings. */
const hasReadings = /[;%\\]/

/** Limits the check of one request's other readings to about 0.1 s. Ordinary paths have few. */
const comparisonsMax = 30_000

export class GuardCheck {
  readonly #options: GuardCheckOptions
  readonly #plans: RoutePlans
  /** The revision of the tables for which `#hasScopedGuards` was computed. */
  #revision = -1
  #hasScopedGuards = false

  constructor(options: GuardCheckOptions, plans: RoutePlans) {
    this.#options = options
    this.#plans = plans
  }

  /**
   * Returns undefined if the request can proceed. Otherwise, the promise rejects with `PathAmbiguous` if the
   * request has a rival.
   * @param chainOf  for a consumer with plugins of its own. Default: the plugins for all callers
   * @throws {PathAmbiguous} if the path has too many readings to check
   */
  verify(found: RouteMatch, chainOf?: ChainOf): Promise<void> | undefined {
    const guarded = this.findGuarded(found, chainOf)
    return guarded && this.#rejectRivals(found, guarded)
  }

  /** Returns the guarded routes that the readings of a request select, if there are any. */
  findGuarded(found: RouteMatch, chainOf?: ChainOf): GuardedRoute[] | undefined {
    if (!chainOf && !this.#guardsDiffer()) return undefined
    const { routes } = this.#options.tables
    const { request, candidate } = found
    const paths = hasReadings.test(request.path) || splitsSegment(found) ? otherPathsOf(found) : undefined
    if (!paths && !found.isCloseCall) return undefined

    const guarded: GuardedRoute[] = []
    let comparisons = 0
    const select = (reading: RequestAttributes, limit?: Candidate) => {
      const candidates = routes.candidatesFor(reading, limit)
      if (reading !== request) comparisons += candidates.length
      if (comparisons > comparisonsMax) throw new PathAmbiguous(request.path, 'match')
      guarded.push(...this.#selectGuarded(found, reading, candidates, chainOf))
    }
    const readings = [request, ...Array.from(paths ?? [], (path) => ({ ...request, path }))]
    for (const reading of readings) {
      select(reading, reading === request && !hasNegation(found.route) ? candidate : undefined)
      for (const alias of aliasesOf(found, reading)) select(alias, candidate)
    }
    return guarded.length > 0 ? guarded : undefined
  }

  /** False if no route or service has a guard of its own, so that all routes have the same guards. */
  #guardsDiffer(): boolean {
    const { tables, chains } = this.#options
    if (this.#revision !== tables.revision) {
      this.#revision = tables.revision
      this.#hasScopedGuards = tables.plugins.scopedNames().some((name) => {
        const traits = chains.pluginNamed(name)?.[traitsKey]
        return typeof traits?.role === 'function' || isSecurityRole(declaredRole(traits, {}))
      })
    }
    return this.#hasScopedGuards
  }

  /**
   * Matches one reading exactly, and then loosely. Each match ends at the request's own route, or at another
   * route that sends the reading to the same URL without further guards. A route that sends it elsewhere does
   * not show that the page is public.
   * @param candidates  the routing candidates for `reading`, by priority
   */
  #selectGuarded(
    found: RouteMatch,
    reading: RequestAttributes,
    candidates: readonly Candidate[],
    chainOf: ChainOf = ({ chain }) => chain,
  ): GuardedRoute[] {
    const own = this.#plans.planOf(found.candidate)
    const guardOf = (candidate: Candidate) =>
      missingGuards(chainOf(own))(chainOf(this.#plans.planOf(candidate)))[0]
    // Guards are compared first, since that is much faster than a regular expression.
    if (!candidates.some(guardOf)) return []

    const paths = loosePathsOf(reading.path)
    const matchesExactly = (candidate: Candidate) => isMet(candidate, reading)
    const matchesLoosely = (candidate: Candidate) =>
      !differsOnlyInCase(candidate, found.candidate) &&
      isMetLoosely(
        candidate,
        reading,
        paths,
        candidate.further?.expression && guardOf(candidate) ? 'some' : 'every',
      )
    // A loose match shows that a page is public only if all servers that ignore case agree on it.
    const isCertain = (candidate: Candidate) =>
      matchesExactly(candidate) ||
      (!hasPattern(candidate) &&
        /^[\0-\x7f]*$/.test(reading.path.slice(0, candidate.path.length)) &&
        !candidates.some((other) => differsOnlyInCase(other, candidate) && guardOf(other)))
    const guarded: GuardedRoute[] = []
    for (const matches of reading === found.request ? [matchesLoosely] : [matchesExactly, matchesLoosely]) {
      for (const candidate of candidates.values().filter(matches)) {
        const [plan, guard] = [this.#plans.planOf(candidate), guardOf(candidate)]
        if (guard)
          guarded.push({ plan, guard, isServerUnknown: [own, plan].map(chainOf).some(choosesServer) })
        else if (candidate === found.candidate || (hasSameUrl(plan, own) && isCertain(candidate))) break
      }
    }
    return guarded
  }

  async #rejectRivals(found: RouteMatch, guarded: readonly GuardedRoute[]): Promise<void> {
    const own = this.#plans.planOf(found.candidate)
    for (const { plan, guard, isServerUnknown } of guarded) {
      const isBlocked = plan.chain.steps.some(({ plugin, config }) =>
        plugin[traitsKey]?.endsAllRequests?.(config),
      )
      const other = isBlocked ? undefined : plan.upstream
      if (!isServerUnknown && !(await this.#mayShareServer(own.upstream, other))) continue
      const route = String(plan.route?.name ?? plan.route?.id)
      throw new PathAmbiguous(found.request.path, { route, guard })
    }
  }

  async #mayShareServer(own: UpstreamUrl | undefined, other: UpstreamUrl | undefined): Promise<boolean> {
    // A guarded route that reaches no service blocks a path, whichever server has it.
    if (!own || !other) return !other
    if (serverOf(own) === serverOf(other)) return true
    const { addressesOf } = this.#options
    const [ours, theirs] = await Promise.all([addressesOf(own), addressesOf(other)])
    if (ours.length === 0 || theirs.length === 0) return true
    return !new Set(ours.map(serverOf)).isDisjointFrom(new Set(theirs.map(serverOf)))
  }
}

/**
 * Returns the other paths that the service can take the request for. A service that receives a stripped path
 * reads only the rest, which always begins a new segment, and from which `..` cannot climb into the prefix.
 * @throws {PathAmbiguous} if there are too many
 */
function otherPathsOf(found: RouteMatch): Set<string> {
  const { path } = found.request
  const readAll = (part: string) => {
    const readings = readingsOf(part)
    if (!readings) throw new PathAmbiguous(path, 'match')
    return readings
  }
  const paths = new Set(readAll(path))
  const stripped = strippedPath(found)
  if (stripped) for (const rest of readAll(stripped.rest)) paths.add(stripped.prefix + rest)
  paths.delete(path)
  return paths
}

/**
 * Servers answer `/admin` with the page of `/admin/`, and HEAD with the handler of GET. A route for exactly
 * that path or method declares that this server does not.
 */
function aliasesOf({ path, candidate }: RouteMatch, reading: RequestAttributes): RequestAttributes[] {
  const lacksSlash = !reading.path.endsWith('/') && reading.path !== path
  const aliases = lacksSlash ? [{ ...reading, path: `${reading.path}/` }] : []
  if (reading.method !== 'HEAD' || candidate.methods?.includes('HEAD')) return aliases
  return [...aliases, ...[reading, ...aliases].map((one) => ({ ...one, method: 'GET' }))]
}

/** A limit that lets requests pass while its store is down protects capacity, not access. */
function isGuard({ plugin, config }: PluginStep): boolean {
  const traits = plugin[traitsKey]
  return (
    isSecurityRole(declaredRole(traits, config)) &&
    !(traits?.dependsOnTraffic && config.fault_tolerant !== false)
  )
}

/** True for canary, and for code that can call `kong.service.set_target`: Lua and plugin servers. */
const choosesServer = memoize(({ steps }: Chain) =>
  steps.some(
    ({ plugin, phases, config }) =>
      (phases as ShippedPhases).noteVariant || plugin.hasAccess?.(config) || plugin.rewritesFirst?.(config),
  ),
)

/** Returns the names of the guards in `other` that `own` lacks. */
const missingGuards = memoize((own: Chain) =>
  memoize((other: Chain): readonly string[] => {
    // A route that cannot run rejects all of its requests.
    if (own.unusable) return []
    if (other.unusable) return ['plugins']
    const isShared = ({ row }: PluginStep) =>
      own.steps.some((step) => step.row.name === row.name && isDeepStrictEqual(step.row.config, row.config))
    return other.steps.filter((step) => isGuard(step) && !isShared(step)).map(({ plugin }) => plugin.name)
  }),
)

/** Routes for both `/Admin` and `/admin` declare that the server tells them apart. */
function differsOnlyInCase(one: Candidate, other: Candidate): boolean {
  if (hasPattern(one) || hasPattern(other)) return false
  return one.path !== other.path && foldCase(one.path) === foldCase(other.path)
}

function hasPattern({ further }: Candidate): boolean {
  return Boolean(further?.regex ?? further?.expression)
}

function hasSameUrl({ upstream: one }: RoutePlan, { upstream: other }: RoutePlan): boolean {
  return one?.authority === other?.authority && one?.path === other?.path
}

/** The default ports of HTTP and HTTPS lead to the same server. */
function serverOf({ host, port }: Address): string {
  return `${canonicalHost(host)} ${port === 443 ? 80 : port}`
}
