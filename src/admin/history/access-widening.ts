// Finds "openings": the parts of an undo that may admit requests that are currently rejected. A change counts
// as an opening unless the rule for its entity type finds it harmless, since an unnecessary prompt costs less
// than an unprotected route.
import type { Row } from '../../base/json.ts'
import { joinWithAnd } from '../../base/list.ts'
import type { PluginRow, RouteRow, ServiceRow } from '../../model/entity-rows.ts'
import type { GatewayModel } from '../../model/model.ts'
import { canShadow } from '../../model/routes/route-overlap.ts'
import type { Opening } from '../../reports/undo.ts'
import {
  createdOrDeletedIds,
  descriptiveFields,
  isCreatedOrDeletedWithOwner,
  isDescriptive,
} from '../declarative/guards/change-kinds.ts'
import { overrides, SecurityPluginIndex } from '../declarative/guards/guards.ts'
import { pluginRoles } from '../declarative/guards/plugin-roles.ts'
import { describeMove, SecurityComparison } from '../declarative/guards/security-comparison.ts'
import type { ChangeOf } from '../declarative/guards/typed-rows.ts'
import type { StoredRows } from '../declarative/planning/matching.ts'
import type { Change } from '../declarative/planning/plan.ts'
import { CallerOpenings, describeAction } from './caller-widening.ts'
import type { Inverse } from './inverse.ts'
import { PreviousSecurityPlugins, type SecurityHistory } from './previous-security-plugins.ts'

export interface OpeningOptions {
  readonly model: GatewayModel
  readonly stored: StoredRows
  /** Its events are needed only if `needsHistory` is true for some change of the undo. */
  readonly history: SecurityHistory
  readonly nowMs: number
}

/**
 * The rule that evaluates each entity type. `group` is an acl group, and `plan` is a consumer group. Any
 * change to an unlisted type counts as an opening.
 */
export const entityRules: ReadonlyMap<string, Rule> = new Map([
  ['services', 'service'],
  ['routes', 'route'],
  ['plugins', 'plugin'],
  ['consumers', 'consumer'],
  ['acls', 'group'],
  ['consumer_groups', 'plan'],
  ['consumer_group_consumers', 'plan'],
  ['basicauth_credentials', 'credential'],
  ['hmacauth_credentials', 'credential'],
  ['jwt_secrets', 'credential'],
  ['keyauth_credentials', 'credential'],
  ['oauth2_credentials', 'credential'],
  ['mtls_auth_credentials', 'mapping'],
  ['ca_certificates', 'trusted'],
  ['key_sets', 'trusted'],
  ['keys', 'trusted'],
  ['vaults', 'vault'],
  // Certificates and SNIs only authenticate the gateway to others.
  ['certificates', 'harmless'],
  ['snis', 'harmless'],
  // Upstreams and targets only choose a server for a request that has passed all security plugins.
  ['upstreams', 'harmless'],
  ['targets', 'harmless'],
])

type Rule =
  | ('service' | 'route' | 'plugin')
  | ('consumer' | 'group' | 'plan' | 'credential' | 'mapping' | 'trusted' | 'vault')
  | 'harmless'

/** The fields that do not affect which requests reach which server, by entity type. */
const forwardingFields: Readonly<Record<string, readonly string[]>> = {
  routes: [
    'name',
    'https_redirect_status_code',
    'strip_path',
    'path_handling',
    'preserve_host',
    'request_buffering',
    'response_buffering',
  ] satisfies (keyof RouteRow)[],
  services: [
    'name',
    'protocol',
    'retries',
    'connect_timeout',
    'write_timeout',
    'read_timeout',
    'client_certificate',
    'ca_certificates',
    'tls_verify',
    'tls_verify_depth',
  ] satisfies (keyof ServiceRow)[],
}

/**
 * Comparing this many pairs of routes takes about a second. Beyond that, any two routes count as overlapping.
 */
const maxRoutePairs = 5_000_000

export function findOpenings(inverse: Inverse, options: OpeningOptions): Opening[] {
  const finder = new OpeningFinder(inverse, options)
  return inverse.changes.flatMap((change) => finder.openingOf(change) ?? [])
}

/** Whether the change restores something that may have had security plugins. */
export function needsHistory(change: Change): boolean {
  return restoresAccess(change) || restoresConsumer(change)
}

export function restoresConsumer({ kind, before }: Change): boolean {
  return kind === 'consumers' && !before
}

/** Whether the change restores a way for requests to reach a server. */
function restoresAccess({ kind, before, after, fields }: Change): boolean {
  const harmless = forwardingFields[kind]
  if (!harmless || !after) return false
  return !before || fields.some((field) => !harmless.includes(field) && !descriptiveFields.includes(field))
}

class OpeningFinder {
  readonly #labels: Inverse['labels']
  readonly #current: SecurityPluginIndex
  readonly #planned: SecurityPluginIndex
  readonly #comparison: SecurityComparison
  readonly #previousPlugins: PreviousSecurityPlugins
  readonly #callers: CallerOpenings
  /** The ids of the rows that the undo deletes or restores. */
  readonly #createdOrDeletedIds: ReadonlySet<unknown>
  readonly #canShadow: typeof canShadow

  constructor({ changes, final, labels }: Inverse, { model, stored, history, nowMs }: OpeningOptions) {
    const roles = pluginRoles(model)
    const [current, planned] = [new SecurityPluginIndex(stored, roles), new SecurityPluginIndex(final, roles)]
    this.#labels = labels
    this.#current = current
    this.#planned = planned
    this.#comparison = new SecurityComparison(model, current, planned)
    this.#previousPlugins = new PreviousSecurityPlugins(history, stored, final, planned)
    this.#callers = new CallerOpenings({ stored, final, current, planned, nowMs })
    this.#createdOrDeletedIds = createdOrDeletedIds(changes)
    const pairs = changes.filter(({ kind }) => kind === 'routes').length * (final.get('routes')?.length ?? 0)
    this.#canShadow = pairs > maxRoutePairs ? () => true : canShadow
  }

  openingOf(change: Change): Opening | undefined {
    const { kind: entity, label, before, after } = change
    if (isDescriptive(change)) return undefined
    const effect = this.#effectOf(change)
    if (effect === undefined) return undefined
    const kind = ['plugins', 'routes', 'services'].includes(entity) ? 'guard' : 'credential'
    return { kind, entity, id: (before ?? after)?.id as string, label, message: `${label} ${effect}` }
  }

  #effectOf(change: Change): string | undefined {
    const callers = this.#callers
    switch (entityRules.get(change.kind)) {
      case 'harmless':
        return undefined
      case 'service':
        return this.#effectOfService(change as ChangeOf<'services'>)
      case 'route':
        return this.#effectOfRoute(change as ChangeOf<'routes'>)
      case 'plugin':
        return this.#effectOfPlugin(change as ChangeOf<'plugins'>)
      case 'consumer':
        return this.#effectOfConsumer(change as ChangeOf<'consumers'>)
      case 'group':
        return callers.effectOfAclGroup(change, this.#createdOrDeletedIds.has(change.before?.consumer))
      case 'plan':
        return callers.effectOfConsumerGroup(change, this.#createdOrDeletedIds.has(change.before?.consumer))
      case 'credential':
        return callers.effectOfCredential(change)
      case 'mapping':
        return callers.effectOfMtlsMapping(change)
      case 'trusted':
        return callers.effectOfTrustMaterial(change)
      case 'vault':
        return callers.effectOfVault(change)
      case undefined:
        return `${describeAction(change)}, and its plugin may use it to admit callers`
    }
  }

  /**
   * The routes of a service that is deleted or restored have their own changes, so they are evaluated
   * separately.
   */
  #effectOfService(change: ChangeOf<'services'>): string | undefined {
    const { before, after, fields } = change
    if (!after || !restoresAccess(change)) return undefined
    if (!before) return describeRestoredWithout(this.#previousPlugins.lostByRestoredService(after))
    for (const route of this.#planned.routesOf(after.id)) {
      const moved = fields.includes('enabled') && this.#effectOfToggle(after, route)
      if (moved) return moved
      const lost = after.enabled && this.#previousPlugins.lostByRoute(route)
      if (lost) return `is reachable through ${this.#labels.of('routes', route)} without its previous ${lost}`
    }
    return undefined
  }

  /**
   * The effect of enabling or disabling a service on one of its routes. The routes of a disabled service
   * match no requests.
   */
  #effectOfToggle(service: ServiceRow, route: RouteRow): string | undefined {
    return service.enabled ? this.#requestsTakenBy(route) : this.#requestsLostBy(route)
  }

  #effectOfRoute(change: ChangeOf<'routes'>): string | undefined {
    const { before, after, fields } = change
    if (!after) return before && this.#requestsLostBy(before)
    if (!restoresAccess(change)) return undefined
    const lost = before
      ? this.#previousPlugins.lostByRoute(after)
      : this.#previousPlugins.lostByRestoredRoute(after)
    const moved = (before && this.#requestsLostBy(before)) ?? this.#requestsTakenBy(after)
    // A TCP route's `sources` restrict client addresses, as ip-restriction does.
    const changesSources = fields.includes('sources') && before?.sources?.length
    return (
      describeRestoredWithout(lost) ??
      moved ??
      (changesSources ? 'reverts to its previous sources' : undefined)
    )
  }

  #requestsLostBy(route: RouteRow): string | undefined {
    if (this.#current.runningOn(route).length === 0) return undefined
    for (const group of this.#planned.routeGroups) {
      const newMatch = group.find((other) => this.#canShadow(route, other))
      const weakness = newMatch && this.#comparison.weaknessOf(route, newMatch)
      if (weakness)
        return describeMove(
          newMatch.id === route.id ? 'keeps' : 'leaves',
          this.#labels.of('routes', newMatch),
          weakness,
        )
    }
    return undefined
  }

  #requestsTakenBy(route: RouteRow): string | undefined {
    for (const group of this.#current.routeGroups) {
      const currentMatch = group.find((other) => this.#canShadow(route, other))
      const weakness = currentMatch && this.#comparison.weaknessOf(currentMatch, route)
      if (weakness) return describeMove('takes', this.#labels.of('routes', currentMatch), weakness)
    }
    return undefined
  }

  #effectOfPlugin({ before, after, fields }: ChangeOf<'plugins'>): string | undefined {
    const { isSecurityPlugin } = this.#current.roles
    if (before && isSecurityPlugin(before)) {
      if (after)
        return isSecurityPlugin(after) ? `reverts to its previous ${joinWithAnd(fields)}` : 'is disabled'
      return isCreatedOrDeletedWithOwner(before, this.#createdOrDeletedIds) ? undefined : 'is deleted'
    }
    return (after && this.#effectOnOthers(after)) ?? (before && this.#effectOnOthers(before))
  }

  #effectOnOthers(plugin: PluginRow): string | undefined {
    const { roleOf, isSecurityPlugin } = this.#current.roles
    if (roleOf(plugin) === 'harmless' || isCreatedOrDeletedWithOwner(plugin, this.#createdOrDeletedIds))
      return undefined
    const others = this.#current.runningAlongside(plugin)
    const wider =
      isSecurityPlugin(plugin) && others.find((securityPlugin) => overrides(plugin, securityPlugin))
    if (wider) return `overrides ${this.#labels.of('plugins', wider)}`
    const bypassed = others.find((securityPlugin) => this.#comparison.canBypass(plugin, securityPlugin))
    return bypassed && `can let requests bypass ${this.#labels.of('plugins', bypassed)}`
  }

  #effectOfConsumer(change: ChangeOf<'consumers'>): string | undefined {
    const { before, after } = change
    const isDenied = (group: Row[string] | undefined) => this.#callers.isDenied(group)
    const lost = after && !before ? this.#previousPlugins.lostByRestoredConsumer(after, isDenied) : undefined
    return describeRestoredWithout(lost) ?? this.#callers.effectOfConsumer(change)
  }
}

function describeRestoredWithout(lost: string | undefined): string | undefined {
  return lost && `is restored without its previous ${lost}`
}
