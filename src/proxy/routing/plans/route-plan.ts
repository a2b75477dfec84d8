// A route's "plan": its service, upstream and plugin chain, resolved once and cached until a row that they
// depend on changes.
import type { Row } from '../../../base/json.ts'
import type { PluginRow, RouteRow, ServiceRow } from '../../../model/entity-rows.ts'
import type { Upstream } from '../../http/upstream.ts'
import type { Chain, PluginStep } from '../../pipeline/plugin-chains.ts'

export interface RoutePlan {
  readonly route: RouteRow | null
  /** True if the route accepts plain HTTP, so that the request's protocol needs no check. */
  readonly acceptsAnyProtocol: boolean
  readonly service: ServiceRow | null
  /** Undefined without a service. */
  readonly upstream: Upstream | undefined
  /**
   * The certificate rows that the service references for TLS. A request keeps them, since the tables can
   * change while its plugins wait.
   */
  readonly certificate: Row | null
  readonly authorities: readonly (Row | null)[]
  /**
   * All plugin configurations without a consumer scope that apply to the route, including those that a more
   * specific one overrides.
   */
  readonly plugins: readonly PluginRow[]
  /** The plugins that actually run. */
  readonly chain: Chain
  /** True if a plugin of `chain` chooses between the service and a canary. */
  readonly hasVariants: boolean
  /** The global configurations of plugins that have a `rewrite` phase. */
  readonly rewrites: readonly PluginStep[]
  /** The configurations whose `rewrite` runs before the route is chosen. They are not among `rewrites`. */
  readonly earlyRewrites: readonly PluginStep[]
  /** An equivalent Kong 0.8 API with the same host, path and upstream, for plugins that only support APIs. */
  readonly api: Row
}

/** Returns the plugins that a route runs for one caller. */
export type ChainOf = (plan: RoutePlan) => Chain

export interface CachedPlan extends RoutePlan {
  /**
   * The `RoutePlans` that built this plan. Another instance has different plugin instances, and cannot use
   * it.
   */
  readonly builtBy: object
  /** The tables' revision at which the plan was last confirmed to be valid. */
  revision: number
  readonly sources: PlanSources
}

/** What a plan depends on besides the route. */
export type PlanSources = readonly [
  service: ServiceRow | null,
  certificate: Row | null,
  /** The version of the vaults, which affects the configurations of plugins that refer to vaults. */
  vaults: object,
  /**
   * The versions of the consumer groups and of their plugins. With these, a request that waits while a group
   * or its plugins change is resolved again.
   */
  groups: object,
  groupPlugins: object | undefined,
  sharedPlugins: readonly PluginRow[],
  servicePlugins: readonly PluginRow[] | null,
  routePlugins: readonly PluginRow[] | null,
  ...authorities: (Row | null)[],
]
