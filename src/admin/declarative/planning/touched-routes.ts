// Finds the routes that can respond differently after a plan is applied.
import type { Row } from '../../../base/json.ts'
import type { TouchedRoute } from '../../../reports/configuration-change.ts'
import type { Change, Plan } from './plan.ts'

type Changes = Pick<Plan, 'changes' | 'rowsOf'>

/** In a set of route and service ids, this value means that every route is affected. */
const allRoutes = '*'

export function touchedRoutes(plan: Changes): TouchedRoute[] {
  const affectedIds = canaryScopes(plan)
  if (affectedIds.size === 0) return changedRoutes(plan)
  const changes = plan.changes.filter((change) => !advancesCanary(change))
  const byId = new Map(
    changedRoutes({ changes, rowsOf: (kind) => plan.rowsOf(kind) }).map((route) => [route.id, route]),
  )
  for (const row of rowsOf(plan, 'routes').filter((route) => isAffected(route, affectedIds))) {
    const known = byId.get(row.id as string)
    byId.set(
      row.id as string,
      known ? { ...known, canary: 'also' } : { ...toTouchedRoute(row, null), canary: 'only' },
    )
  }
  return [...byId.values()]
}

/**
 * Returns the ids of the routes and services with a change to their canary plugin or to the canary's
 * upstream.
 */
function canaryScopes(plan: Changes): ReadonlySet<unknown> {
  const upstreamIds = new Set(
    plan.changes.flatMap(({ kind, before, after }) =>
      kind === 'targets' ? [before?.upstream, after?.upstream] : [],
    ),
  )
  const upstreams = [
    ...rowsOf(plan, 'upstreams').filter(({ id }) => upstreamIds.has(id)),
    ...plan.changes.flatMap(({ kind, before, after }) => (kind === 'upstreams' ? [before, after] : [])),
  ]
  const names = new Set(upstreams.flatMap((row) => row?.name ?? []))
  const plugins = [
    ...plan.changes.filter(advancesCanary).map(({ after }) => after as Row),
    ...(names.size > 0 ? rowsOf(plan, 'plugins') : []).filter(
      (row) => isCanary(row) && names.has((row.config as Row).upstream_host as string),
    ),
  ]
  return new Set(plugins.map(scopeOf))
}

/**
 * True if the change starts or expands a canary. A change that ends, moves or shrinks a canary is evaluated
 * like any other, because undoing it must not send more callers to a bad canary.
 */
function advancesCanary({ kind, before, after }: Change): boolean {
  if (kind !== 'plugins' || !after || !isCanary(after)) return false
  if (!before || !isCanary(before)) return true
  const [oldConfig, newConfig] = [before.config as Row, after.config as Row]
  const isSameCanary = ['upstream_host', 'upstream_port', 'upstream_uri'].every(
    (field) => oldConfig[field] === newConfig[field],
  )
  return scopeOf(before) === scopeOf(after) && !(isSameCanary && shrinks(oldConfig, newConfig))
}

function shrinks(oldConfig: Row, newConfig: Row): boolean {
  if (oldConfig.hash === 'allow' && newConfig.hash === 'allow')
    return addsGroup(newConfig, oldConfig) && !addsGroup(oldConfig, newConfig)
  if (oldConfig.hash === 'deny' && newConfig.hash === 'deny')
    return addsGroup(oldConfig, newConfig) && !addsGroup(newConfig, oldConfig)
  return canaryPercentage(newConfig) < canaryPercentage(oldConfig)
}

function addsGroup(from: Row, to: Row): boolean {
  const groupsOf = ({ groups }: Row) => (groups ?? []) as readonly string[]
  return groupsOf(to).some((group) => !groupsOf(from).includes(group))
}

/**
 * Estimates the percentage of callers that get the canary. Groups are assumed to be small, and a share that
 * grows over time counts as 100.
 */
function canaryPercentage({ hash, percentage }: Row): number {
  if (hash === 'allow') return Number.MIN_VALUE
  return hash === 'deny' ? 100 : Number(percentage ?? 100)
}

/**
 * True for the built-in canary plugin. Checks a config field too, because a custom plugin may have the same
 * name.
 */
function isCanary({ name, enabled, config }: Row): boolean {
  return name === 'canary' && enabled !== false && (config as Row | null)?.upstream_fallback !== undefined
}

function scopeOf({ route, service }: Row): unknown {
  return route ?? service ?? allRoutes
}

function isAffected({ id, service }: Row, affectedIds: ReadonlySet<unknown>): boolean {
  return [allRoutes, id, service].some((one) => affectedIds.has(one))
}

function changedRoutes(plan: Changes): TouchedRoute[] {
  const own = plan.changes.filter(({ kind }) => kind === 'routes').flatMap(ownChanges)
  const ownIds = new Set(own.map(({ id }) => id))
  const affectedIds = affectedScopeIds(plan)
  // A disabled service's routes take no requests, so enabling or disabling it counts as an update of each
  // route.
  const switched = new Set(plan.changes.filter(switchesService).map(({ after }) => after?.id))
  const others = rowsOf(plan, 'routes')
    .filter(({ id }) => !ownIds.has(id as string))
    .filter((route) => isAffected(route, affectedIds))
  return [
    ...own,
    ...others.map((route) => toTouchedRoute(route, switched.has(route.service) ? 'update' : null)),
  ]
}

/** Requests are counted by route id, so a change of id is reported as a deletion and a creation. */
function ownChanges({ before, after }: Change): TouchedRoute[] {
  if (after && before?.id === after.id) return [toTouchedRoute(after, 'update')]
  return [
    ...(before ? [toTouchedRoute(before, 'delete')] : []),
    ...(after ? [toTouchedRoute(after, 'create')] : []),
  ]
}

function switchesService({ kind, fields }: Change): boolean {
  return kind === 'services' && fields.includes('enabled')
}

/** Returns the ids of the routes and services that the changed rows belong to. */
function affectedScopeIds(plan: Changes): ReadonlySet<unknown> {
  const servicesByHost = Map.groupBy(rowsOf(plan, 'services'), ({ host }) => host)
  const upstreamNames = new Map(rowsOf(plan, 'upstreams').map(({ id, name }) => [id, name]))
  const servicesOf = (upstream: Row[string] | undefined) =>
    upstream === undefined ? [] : (servicesByHost.get(upstream) ?? []).map(({ id }) => id)
  const idsOf = (kind: string, row: Row): readonly unknown[] => {
    if (kind === 'routes' || kind === 'services') return [row.id]
    if (kind === 'plugins') return [scopeOf(row)]
    if (kind === 'upstreams') return servicesOf(row.name)
    if (kind === 'targets') return servicesOf(upstreamNames.get(row.upstream))
    // Consumers, credentials, certificates and vaults can matter on any route.
    return [allRoutes]
  }
  return new Set(
    plan.changes.flatMap(({ kind, before, after }) =>
      [before, after].flatMap((row) => (row ? idsOf(kind, row) : [])),
    ),
  )
}

function rowsOf(plan: Changes, kind: string): Row[] {
  return plan.rowsOf(kind).map(({ row }) => row)
}

function toTouchedRoute({ id, name = null }: Row, action: TouchedRoute['action']): TouchedRoute {
  return { id: id as string, name: name as string | null, action }
}
