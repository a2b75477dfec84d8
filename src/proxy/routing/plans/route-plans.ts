// Builds the "plan" of a route: its service, the plugins of both, and the upstream. A plan is built at the
// first request, and rebuilt only if a row that it depends on has changed.

import type { Row } from '../../../base/json.ts'
import { isSealed } from '../../../base/sealed-row.ts'
import type { View } from '../../../catalog/catalog.ts'
import type { ConsumerRow, PluginRow, RouteRow, ServiceRow, Unchecked } from '../../../model/entity-rows.ts'
import { findPatternError } from '../../../model/regex/route-patterns.ts'
import { gatewayTables } from '../../../model/stored.ts'
import { concernsRequests } from '../../../model/stream-plugins.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import { isUuid } from '../../../model/tables/uuid.ts'
import type { GroupFinder } from '../../../plugins/api/plugin.ts'
import type { ShippedPhases } from '../../../plugins/api/shipped.ts'
import { findDamagedCertificate } from '../../http/damaged-rows.ts'
import { RowUnusable } from '../../http/errors.ts'
import type { Upstream } from '../../http/upstream.ts'
import type { Chain, PluginChains } from '../../pipeline/plugin-chains.ts'
import type { Candidate } from '../router/candidate.ts'
import { outrankedBy, selectPlugins } from './plugin-scopes.ts'
import type { CachedPlan, ChainOf, PlanSources, RoutePlan } from './route-plan.ts'
import type { RouteTables } from './route-tables.ts'
import { serviceUpstream } from './service-upstream.ts'

const { plugins: pluginEntity } = gatewayTables
const byConsumer = lookupBy(pluginEntity, 'consumer')

/** The plugins of a route for some callers: for all, for the members of some groups, or for one consumer. */
type Layer = Pick<RoutePlan, 'route' | 'service' | 'plugins' | 'chain'>

export class RoutePlans {
  readonly #tables: RouteTables
  readonly #chains: PluginChains
  /** For requests that no route matches. */
  readonly #unrouted: Pick<Candidate, 'plan'> = { plan: undefined }
  /**
   * Caches each layer by the plugin rows of its group or consumer, and by the layer below it. So the members
   * of a group share a chain.
   */
  readonly #layers = new WeakMap<readonly PluginRow[], WeakMap<Layer, Layer>>()

  constructor(tables: RouteTables, chains: PluginChains) {
    this.#tables = tables
    this.#chains = chains
  }

  get groups(): GroupFinder {
    return this.#tables.groups
  }

  /** Returns the cached plan until a row changes that the plan depends on. */
  planOf(candidate: Candidate | undefined): RoutePlan {
    const { revision } = this.#tables
    const holder = candidate ?? this.#unrouted
    const cached = holder.plan?.builtBy === this ? holder.plan : undefined
    if (cached?.revision === revision) return cached
    const route = routeOf(candidate)
    const sources = this.#sourcesOf(route)
    if (cached?.sources.every((source, i) => source === sources[i])) {
      cached.revision = revision
      return cached
    }
    holder.plan = this.#buildPlan(candidate, sources)
    return holder.plan
  }

  serviceById(id: string): ServiceRow | null {
    return this.#tables.service(id)
  }

  upstreamOf(service: ServiceRow): Upstream {
    const tables = this.#tables
    return serviceUpstream(
      service,
      tables.certificate(service.client_certificate),
      tables.authoritiesOf(service),
    )
  }

  /**
   * Returns a function that adds the plugins of the consumer and its groups to a plan's chain. Rejects if a
   * lookup fails.
   */
  chainsForConsumer(view: View, consumer: Unchecked<ConsumerRow>): ChainOf | Promise<ChainOf> {
    // A plugin can create a synthetic consumer, whose id is not a UUID and would cause an error in Postgres.
    if (!isUuid(consumer.id)) return ({ chain }) => chain
    const groups = this.groups.of(view, consumer)
    const consumerRows = view.many(pluginEntity, byConsumer, consumer.id)
    if (groups instanceof Promise || consumerRows instanceof Promise)
      return Promise.all([groups, consumerRows]).then((rows) => (plan) => this.#chainFor(plan, ...rows))
    return (plan) => this.#chainFor(plan, groups, consumerRows)
  }

  #chainFor(plan: RoutePlan, groups: readonly Row[], consumerRows: readonly Row[]): Chain {
    let layer: Layer = plan
    for (const { id } of groups) layer = this.#add(layer, this.#tables.plugins.list(id as string))
    return this.#add(layer, consumerRows as readonly PluginRow[]).chain
  }

  #add(below: Layer, rows: readonly PluginRow[]): Layer {
    if (rows.length === 0) return below
    const cached = this.#layers.get(rows)?.get(below)
    if (cached) return cached
    const { route, service } = below
    const plugins = [...below.plugins, ...rows]
    const layer = { route, service, plugins, chain: this.#chainOf(plugins, route, service) }
    this.#layers.set(rows, (this.#layers.get(rows) ?? new WeakMap<Layer, Layer>()).set(below, layer))
    return layer
  }

  #chainOf(plugins: readonly PluginRow[], route: RouteRow | null, service: ServiceRow | null): Chain {
    const roleOf = ({ name }: PluginRow) => this.#chains.pluginNamed(name)?.streams
    const rows = plugins.filter((row) => concernsRequests(row, roleOf(row)))
    const running = selectPlugins(rows, route, service).flatMap((row) => {
      const { alsoApplies } = this.#chains.pluginNamed(row.name) ?? {}
      if (!alsoApplies) return [row]
      const outranked = outrankedBy(row, rows, route, service)
      // `alsoApplies` picks an overridden configuration that must run too. It cannot evaluate one that the
      // keyring failed to decrypt, so such a configuration is always kept.
      const kept = outranked.find(({ config }) => isSealed(config)) ?? alsoApplies(row, outranked)
      return kept ? [row, kept] : [row]
    })
    return this.#chains.buildChain(running, this.#tables.vaults)
  }

  #sourcesOf(route: RouteRow | null): PlanSources {
    const { plugins, vaults, groups } = this.#tables
    const service = this.#tables.service(route?.service)
    return [
      service,
      this.#tables.certificate(service?.client_certificate),
      vaults.version,
      groups.version,
      plugins.groupsVersion,
      plugins.list(''),
      service && plugins.list(service.id),
      route && plugins.list(route.id),
      ...this.#tables.authoritiesOf(service),
    ]
  }

  #buildPlan(candidate: Candidate | undefined, sources: PlanSources): CachedPlan {
    const route = routeOf(candidate)
    const [service, certificate, , , , shared, servicePlugins, routePlugins, ...authorities] = sources
    const upstream = service ? serviceUpstream(service, certificate, authorities) : undefined
    // Users can choose ids, so a group can share its list with a service or a route.
    const plugins = [...shared, ...(servicePlugins ?? []), ...(routePlugins ?? [])].filter(
      (row) => !row.consumer_group,
    )
    const chain = this.#chainOf(plugins, route, service)
    // A route's own configuration does not replace the global one in the phase `rewrite`, and the global one
    // may be a security check.
    const unusable =
      candidate &&
      (findUnusable(candidate) ??
        findDamagedCertificate(certificate) ??
        this.planOf(undefined).chain.unusableRewrite)
    const { rewrites, earlyRewrites } = candidate ? this.planOf(undefined) : rewritesOf(chain)
    return {
      builtBy: this,
      revision: this.#tables.revision,
      sources,
      route,
      service,
      upstream,
      certificate,
      authorities,
      plugins,
      chain: unusable ? { ...chain, unusable } : chain,
      hasVariants: chain.steps.some(({ phases }) => (phases as ShippedPhases).noteVariant),
      rewrites,
      earlyRewrites,
      acceptsAnyProtocol: route !== null && (!route.protocols?.length || route.protocols.includes('http')),
      api: route ? apiOf(route, upstream) : {},
    }
  }
}

/** The router returns the catalog's complete rows, although its own type declares fewer fields. */
function routeOf(candidate: Candidate | undefined): RouteRow | null {
  return (candidate?.route ?? null) as RouteRow | null
}

function rewritesOf({ steps }: Chain): Pick<RoutePlan, 'rewrites' | 'earlyRewrites'> {
  const all = steps.filter(({ phases }) => phases.rewrite)
  const earlyRewrites = all.filter(({ plugin, config }) => plugin.rewritesFirst?.(config))
  return { rewrites: all.filter((step) => !earlyRewrites.includes(step)), earlyRewrites }
}

/**
 * A candidate whose pattern cannot be evaluated matches every request that the pattern might match, and those
 * requests are rejected. The route's other paths keep working.
 */
function findUnusable({ route, rank }: Candidate): RowUnusable | undefined {
  const problem = findPatternError({
    paths: route.paths?.slice(rank, rank + 1) ?? null,
    headers: route.headers ?? null,
    expression: route.expression ?? null,
  })
  return problem && new RowUnusable('route', route, problem.reason)
}

function apiOf(route: RouteRow, upstream: Upstream | undefined): Row {
  const { id, name, created_at, hosts, paths, strip_path, preserve_host } = route
  const scheme = upstream && `${upstream.isGrpc ? 'grpc' : 'http'}${upstream.encrypted ? 's' : ''}`
  return {
    id,
    name: name ?? id,
    created_at: created_at * 1000,
    request_host: hosts?.[0] ?? null,
    request_path: paths?.[0] ?? null,
    strip_request_path: strip_path !== false,
    preserve_host: preserve_host === true,
    upstream_url: upstream ? `${scheme}://${upstream.authority}${upstream.path}` : null,
  }
}
