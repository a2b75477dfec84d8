// Indexes the plugins that affect which requests are admitted, by the routes and callers that they run for.
// These are security plugins, which can reject requests, and intercepting plugins, which can alter or answer
// a request before a security plugin sees it.

import { isObject, type Json } from '../../../base/json.ts'
import type { PluginRow, RouteRow } from '../../../model/entity-rows.ts'
import { callersOf, precedenceOf } from '../../../model/plugin-precedence.ts'
import type { StoredRows } from '../planning/matching.ts'
import { type PluginRoles, rejectsAllRequests } from './plugin-roles.ts'
import { rowsOf } from './typed-rows.ts'

type Id = Json | undefined

/** A route. Without `id`, it stands for any route of the service. */
export type RouteScope = Partial<Pick<RouteRow, 'id' | 'service'>>

export class SecurityPluginIndex {
  readonly roles: PluginRoles
  readonly all: readonly PluginRow[]
  /** The security plugins and intercepting plugins that are scoped to a consumer group. */
  readonly groupScoped: readonly PluginRow[]
  /**
   * Security plugins that are scoped only to a consumer, and so run on all routes. There can be a million, so
   * this list holds one representative of each kind.
   */
  readonly consumerScopedSamples: readonly PluginRow[]
  /**
   * Security plugins and intercepting plugins, except those scoped only to a consumer. Keyed by route id,
   * else by service id, or by null for global plugins.
   */
  readonly #byScope: ReadonlyMap<Id, readonly PluginRow[]>
  /** The security plugins in `#byScope`. Precomputed, because a plan can need this list once per consumer. */
  readonly #scopedSecurityPlugins: readonly PluginRow[]
  /** The security plugins that are scoped only to a consumer, by consumer id. */
  readonly #byConsumer: ReadonlyMap<Id, readonly PluginRow[]>
  readonly #routes: ReadonlyMap<Id, RouteRow>
  readonly #routesByService: ReadonlyMap<Id, readonly RouteRow[]>
  readonly #namesWithCallerConfig: ReadonlySet<Id>
  #routeGroups: RouteRow[][] | undefined

  constructor(rows: StoredRows, roles: PluginRoles) {
    const plugins = rowsOf(rows, 'plugins').filter((plugin) => roles.roleOf(plugin) !== 'harmless')
    const routes = rowsOf(rows, 'routes')
    const scoped = plugins.filter((plugin) => !isScopedOnlyToConsumer(plugin))
    this.roles = roles
    this.all = plugins.filter(roles.isSecurityPlugin)
    this.groupScoped = plugins.filter(({ consumer_group }) => consumer_group)
    const consumerScoped = this.all.filter(isScopedOnlyToConsumer)
    this.consumerScopedSamples = lastOfEach(
      consumerScoped,
      (securityPlugin) => `${securityPlugin.name} ${rejectsAllRequests(securityPlugin)}`,
    )
    this.#byConsumer = Map.groupBy(consumerScoped, ({ consumer }) => consumer)
    this.#byScope = Map.groupBy(scoped, ({ route, service }) => route ?? service ?? null)
    this.#scopedSecurityPlugins = [...this.#byScope.values()].flat().filter(roles.isSecurityPlugin)
    this.#routes = new Map(routes.map((route) => [route.id, route]))
    this.#routesByService = Map.groupBy(routes, ({ service }) => service)
    this.#namesWithCallerConfig = new Set(this.all.filter(callersOf).map(({ name }) => name))
  }

  /** The routes of a group have the same protocols and equal plugins, so one of them can stand for all. */
  get routeGroups(): readonly (readonly RouteRow[])[] {
    this.#routeGroups ??= [...Map.groupBy(this.#routes.values(), (route) => this.#groupKeyOf(route)).values()]
    return this.#routeGroups
  }

  routesOf(service: Id): readonly RouteRow[] {
    return this.#routesByService.get(service) ?? []
  }

  /** Whether some consumer or group has its own configuration of this plugin. */
  differsByConsumer({ name }: PluginRow): boolean {
    return this.#namesWithCallerConfig.has(name)
  }

  /**
   * Returns the security plugins and intercepting plugins that run for the route. For each plugin name, that
   * is the most specific configuration for all callers, and the most specific one for each consumer and
   * group. Plugins scoped only to a consumer are left out.
   */
  runningOn(route: RouteScope): readonly PluginRow[] {
    const plugins = this.#pluginsIn([null, route.service ?? undefined, route.id]).filter((one) =>
      appliesToRoute(one, route),
    )
    const widestFirst = plugins.sort((one, other) => precedenceOf(one) - precedenceOf(other))
    return lastOfEach(widestFirst, (plugin) => `${plugin.name} ${callersOf(plugin)}`)
  }

  /** Whether the route rejects every request. */
  rejectsAllOn(route: RouteScope): boolean {
    return this.runningOn(route).some(
      (plugin) => rejectsAllRequests(plugin) && !this.differsByConsumer(plugin),
    )
  }

  /** Returns the other security plugins that can run for a request for which `plugin` runs. */
  runningAlongside(plugin: PluginRow): readonly PluginRow[] {
    const { route, service, consumer } = plugin
    const scoped =
      route || service
        ? this.#pluginsIn(this.#overlappingScopes(route, service)).filter(this.roles.isSecurityPlugin)
        : this.#scopedSecurityPlugins
    const overlapping = scoped.filter((other) => !consumer || !other.consumer || other.consumer === consumer)
    const consumerScoped = consumer ? (this.#byConsumer.get(consumer) ?? []) : this.consumerScopedSamples
    return overlapping.concat(consumerScoped).filter((other) => other.id !== plugin.id)
  }

  /**
   * Whether a group has a configuration of this plugin. Precedence then decides which configuration a caller
   * gets.
   */
  differsByGroup({ name }: PluginRow): boolean {
    return this.groupScoped.some((plugin) => plugin.name === name)
  }

  /** Whether the plugin overrides configurations that are scoped only to a consumer. */
  overridesConsumerConfigs(securityPlugin: PluginRow): boolean {
    return this.consumerScopedSamples.some((other) => overrides(securityPlugin, other))
  }

  #overlappingScopes(route: Id, service: Id): readonly Id[] {
    if (route) return [route, this.#routes.get(route)?.service ?? undefined, null]
    return [service, null, ...this.routesOf(service).map(({ id }) => id)]
  }

  #groupKeyOf(route: RouteRow): string {
    const plugins = this.runningOn(route).map((plugin) => {
      const { name, config, protocols } = plugin
      return [name, config, protocols, callersOf(plugin), precedenceOf(plugin)]
    })
    return JSON.stringify([route.protocols, plugins])
  }

  #pluginsIn(subjects: readonly Id[]): PluginRow[] {
    return subjects.flatMap((subject) => (subject === undefined ? [] : (this.#byScope.get(subject) ?? [])))
  }
}

export function appliesToRoute(plugin: PluginRow, { id, service }: RouteScope): boolean {
  return (plugin.route ?? id) === id && (plugin.service ?? service) === service
}

/** Whether `plugin` can run in place of `other` for a request that both are configured for. */
export function overrides(plugin: PluginRow, other: PluginRow): boolean {
  if (plugin.name !== other.name) return false
  const precedenceDiff = precedenceOf(plugin) - precedenceOf(other)
  // Between two groups their names decide, so either may win.
  const isGroupTie =
    precedenceDiff === 0 && Boolean(plugin.consumer_group) && plugin.consumer_group !== other.consumer_group
  return precedenceDiff > 0 || isGroupTie
}

function isScopedOnlyToConsumer({ route, service, consumer }: PluginRow): boolean {
  return Boolean(consumer) && !route && !service
}

export function lastOfEach<T>(items: readonly T[], keyOf: (item: T) => unknown): readonly T[] {
  return [...new Map(items.map((item) => [keyOf(item), item])).values()]
}

export function aclGroupsListed(
  { all }: Pick<SecurityPluginIndex, 'all'>,
  list: 'allow' | 'deny',
): ReadonlySet<Id> {
  const acls = all.filter(({ name }) => name === 'acl')
  return new Set(acls.flatMap(({ config }) => (config[list] ?? []) as string[]))
}

/** Returns the consumer groups that a security plugin depends on, each with that plugin's name. */
export function groupDependenciesOf(
  rows: StoredRows,
  index: SecurityPluginIndex,
): (readonly [group: Id, guard: string])[] {
  const all = index.all.filter(({ config }) => config.include_consumer_groups)
  const listed = new Set([...aclGroupsListed({ all }, 'allow'), ...aclGroupsListed({ all }, 'deny')])
  const named = rows.get('consumer_groups')?.filter(({ name }) => listed.has(name)) ?? []
  return [
    ...named.map(({ id }) => [id, 'acl'] as const),
    ...index.groupScoped.map(({ consumer_group, name }) => [consumer_group, name] as const),
  ]
}

/** Returns all strings in a value, in lower case, since ids are case-insensitive. */
export function lowercaseStringsIn(value: Json | undefined): string[] {
  if (typeof value === 'string') return [value.toLowerCase()]
  return Array.isArray(value) || isObject(value) ? Object.values(value).flatMap(lowercaseStringsIn) : []
}
