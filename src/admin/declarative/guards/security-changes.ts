// Lists the changes in a plan that may weaken a security plugin (one that can reject requests, such as
// key-auth or acl). A shadow run with live requests cannot detect them: requests that pass both before and
// after reveal nothing about the callers that are rejected.
import { isDeepStrictEqual } from 'node:util'
import type { Row } from '../../../base/json.ts'
import type { PluginRow, RouteRow } from '../../../model/entity-rows.ts'
import type { GatewayModel } from '../../../model/model.ts'
import { callersOf } from '../../../model/plugin-precedence.ts'
import type { StoredRows } from '../planning/matching.ts'
import type { Change, Plan } from '../planning/plan.ts'
import { createdOrDeletedIds, isCreatedOrDeletedWithOwner, isDescriptive } from './change-kinds.ts'
import {
  aclGroupsListed,
  groupDependenciesOf,
  lastOfEach,
  lowercaseStringsIn,
  overrides,
  SecurityPluginIndex,
} from './guards.ts'
import { type PluginRoles, pluginRoles, withoutLimits } from './plugin-roles.ts'
import { describeOpenings } from './route-openings.ts'
import { hasSameSettings, SecurityComparison } from './security-comparison.ts'
import { type ChangeOf, finalRows } from './typed-rows.ts'

const verbs = { create: 'is new', update: 'is changed', delete: 'is deleted' }
const encryptedProtocols = ['https', 'grpcs', 'tls', 'tls_passthrough']
/**
 * The most existing routes that a new route is compared with, since a service can gain thousands of routes at
 * once. The limit is safe: fewer comparisons can only flag more plans.
 */
const maxSiblingRoutes = 10

export function describeSecurityChanges(plan: Plan, stored: StoredRows, model: GatewayModel): string[] {
  const finder = new SecurityChangeFinder(plan, stored, model)
  const direct = plan.changes.flatMap((change) => {
    const effect = isDescriptive(change) ? undefined : finder.effectOf(change)
    return effect ? `${change.label} ${effect}` : []
  })
  const moves = describeOpenings(plan, stored, model, '', withoutLimits(pluginRoles(model)))
  return [...direct, ...moves.map(({ message }) => message)]
}

class SecurityChangeFinder {
  readonly #roles: PluginRoles
  /** The security plugins of the current configuration, excluding rate and size limits. */
  readonly #current: SecurityPluginIndex
  readonly #currentWithLimits: SecurityPluginIndex
  /** The security plugins of the planned configuration, including limits. */
  readonly #planned: SecurityPluginIndex
  readonly #comparison: SecurityComparison
  readonly #createdOrDeletedIds: ReadonlySet<unknown>
  /** A file renames a route by deleting it and creating another one with the same `matchKeyOf`. */
  readonly #deletedRoutes = new Map<string, RouteRow>()
  readonly #siblingsByService = new Map<string, readonly RouteRow[]>()
  readonly #allowedAclGroups: ReadonlySet<unknown>
  readonly #deniedAclGroups: ReadonlySet<unknown>
  readonly #pluginNameByGroup: ReadonlyMap<unknown, string>
  /** Maps each string in the config of a security plugin to that plugin's name. */
  readonly #pluginNameByConfigString: ReadonlyMap<string, string>

  constructor(plan: Plan, stored: StoredRows, model: GatewayModel) {
    this.#roles = pluginRoles(model)
    const current = new SecurityPluginIndex(stored, withoutLimits(this.#roles))
    this.#current = current
    this.#currentWithLimits = new SecurityPluginIndex(stored, this.#roles)
    this.#planned = new SecurityPluginIndex(finalRows(plan), this.#roles)
    this.#comparison = new SecurityComparison(model, current, this.#planned)
    // The callers of a deleted consumer keep their access if its credentials move to another consumer, as in
    // a rename.
    const previousOwners = new Set(plan.changes.map(({ before, after }) => after && before?.consumer))
    this.#createdOrDeletedIds = createdOrDeletedIds(plan.changes).difference(previousOwners)
    for (const { kind, before, after } of plan.changes as readonly ChangeOf<'routes'>[])
      if (kind === 'routes' && before && !after) this.#deletedRoutes.set(matchKeyOf(before), before)
    this.#allowedAclGroups = aclGroupsListed(current, 'allow')
    this.#deniedAclGroups = aclGroupsListed(current, 'deny')
    this.#pluginNameByGroup = new Map(groupDependenciesOf(stored, current))
    this.#pluginNameByConfigString = new Map(
      current.all.flatMap(({ name, config }) => lowercaseStringsIn(config).map((text) => [text, name])),
    )
  }

  /**
   * Describes the effect as a phrase that follows the change's label, or returns undefined if the change
   * weakens no security plugin.
   */
  effectOf(change: Change): string | undefined {
    if (change.kind === 'plugins') return this.#effectOfPlugin(change as ChangeOf<'plugins'>)
    if (change.kind === 'routes') return this.#effectOfRoute(change as ChangeOf<'routes'>)
    const dependentPlugin = this.#dependentPluginName(change)
    return dependentPlugin && `${verbs[change.action]}, and ${dependentPlugin} depends on it`
  }

  #effectOfPlugin({ action, before, after, fields }: ChangeOf<'plugins'>): string | undefined {
    const { isSecurityPlugin, isLimit } = this.#roles
    if (!before || !isSecurityPlugin(before))
      return this.#effectOnOthers(after) ?? this.#effectOnOthers(before)
    if (!after && isCreatedOrDeletedWithOwner(before, this.#createdOrDeletedIds)) return undefined
    if (isLimit(before) && this.#keepsLimit(before, after, fields)) return undefined
    return after && !isSecurityPlugin(after) ? 'is disabled' : verbs[action]
  }

  /** True if only the limit's settings change, or if a limit with a wider scope replaces it. */
  #keepsLimit(before: PluginRow, after: PluginRow | undefined, fields: readonly string[]): boolean {
    const scope = ['enabled', 'protocols', 'route', 'service', 'consumer', 'consumer_group']
    if (after && !fields.some((field) => scope.includes(field))) return true
    return this.#planned
      .runningAlongside(before)
      .some((other) => overrides(before, other) && covers(other, before))
  }

  #effectOnOthers(plugin: PluginRow | undefined): string | undefined {
    const { roleOf } = this.#current.roles
    if (
      !plugin ||
      roleOf(plugin) === 'harmless' ||
      this.#createdOrDeletedIds.has(plugin.route ?? plugin.service)
    )
      return undefined
    const others = this.#current.runningAlongside(plugin)
    if (
      others.some(
        (securityPlugin) => overrides(plugin, securityPlugin) && !hasSameSettings(plugin, securityPlugin),
      )
    )
      return `overrides a broader ${plugin.name}`
    // An additional authentication plugin weakens only the plugins that accept the caller it identifies: acl,
    // and those with an `anonymous` consumer.
    const exposed = others.filter(
      ({ name, config }) =>
        roleOf(plugin) === 'intercepts' || (name !== plugin.name && (name === 'acl' || config.anonymous)),
    )
    const bypassed = exposed.find((securityPlugin) => this.#comparison.canBypass(plugin, securityPlugin))
    return bypassed && `can let requests bypass ${bypassed.name}`
  }

  #effectOfRoute({ before: updated, after }: ChangeOf<'routes'>): string | undefined {
    if (!after) return undefined
    const before = updated ?? this.#deletedRoutes.get(matchKeyOf(after))
    if (before && needsTls(before) && !needsTls(after)) return 'no longer requires TLS'
    if (before?.sources?.length && !isDeepStrictEqual(before.sources, after.sources))
      return 'has different sources'
    const limit = before && this.#lostLimit(before, after)
    if (limit) return `runs without its ${limit.name}`
    if (!after.service || updated?.service === after.service || this.#planned.rejectsAllOn(after))
      return undefined
    const others = this.#leastProtectedRoutes(after.service)
    if (!others[0] || others.some((other) => !this.#comparison.weaknessOf(other, after))) return undefined
    return `reaches its service without the ${this.#comparison.weaknessOf(others[0], after)?.names} of the other routes`
  }

  #lostLimit(before: RouteRow, after: RouteRow): PluginRow | undefined {
    const kept = new Set(this.#planned.runningOn(after).map(({ name }) => name))
    return this.#currentWithLimits
      .runningOn(before)
      .find((plugin) => this.#roles.isLimit(plugin) && !kept.has(plugin.name))
  }

  #leastProtectedRoutes(service: string): readonly RouteRow[] {
    const known = this.#siblingsByService.get(service)
    if (known) return known
    const securityPluginsOf = (route: RouteRow) =>
      this.#current.runningOn(route).map(({ name, config }) => [name, config])
    const routes = lastOfEach(this.#current.routesOf(service), (route) =>
      JSON.stringify(securityPluginsOf(route)),
    )
      .toSorted((plugin, other) => securityPluginsOf(plugin).length - securityPluginsOf(other).length)
      .slice(0, maxSiblingRoutes)
    this.#siblingsByService.set(service, routes)
    return routes
  }

  /** Returns the name of a security plugin whose decisions depend on the changed row. */
  #dependentPluginName({ kind, before, after }: Change): string | undefined {
    const row = (before ?? after) as Row
    if (this.#createdOrDeletedIds.has(row.consumer)) return undefined
    switch (kind) {
      case 'acls':
        return this.#allowedAclGroups.has(after?.group) || this.#deniedAclGroups.has(before?.group)
          ? 'acl'
          : undefined
      case 'consumer_groups':
      case 'consumer_group_consumers':
        return this.#pluginNameByGroup.get(row.consumer_group ?? row.id)
      case 'ca_certificates':
        return this.#pluginNameByConfigString.get(String(row.id))
      case 'vaults':
        return this.#pluginNameByConfigString
          .entries()
          .find(([text]) => text.includes(`vault://${row.prefix}/`))?.[1]
      default:
        return undefined
    }
  }
}

/** True if `wider` applies to every request that `plugin` applies to. Assumes that their scopes overlap. */
function covers(wider: PluginRow, plugin: PluginRow): boolean {
  const depthOf = ({ route, service }: PluginRow) => (route ? 2 : Number(Boolean(service)))
  return depthOf(wider) <= depthOf(plugin) && (!callersOf(wider) || callersOf(wider) === callersOf(plugin))
}

function matchKeyOf({ hosts, paths, methods, destinations, expression }: RouteRow): string {
  return JSON.stringify([hosts, paths, methods, destinations, expression])
}

function needsTls({ protocols }: RouteRow): boolean {
  return protocols.every((protocol) => encryptedProtocols.includes(protocol))
}
