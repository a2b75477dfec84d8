// Finds the routes that can respond differently after a plan is applied.
import type { Row } from '../../base/json.ts'
import type { TouchedRoute } from '../../reports/configuration-change.ts'
import type { Change, Plan } from './plan.ts'

type Changes = Pick<Plan, 'changes' | 'rowsOf'>

/** In a set of route and service ids, this value means that every route is affected. */
const everywhere = '*'

export function touchedRoutes(plan: Changes): TouchedRoute[] {
  const own = plan.changes.filter(({ kind }) => kind === 'routes').flatMap(ownChanges)
  const ownIds = new Set(own.map(({ id }) => id))
  const reached = reachedIds(plan)
  // A disabled service's routes take no requests, so enabling or disabling it counts as an update of each route.
  const switched = new Set(plan.changes.filter(switchesService).map(({ after }) => after?.id))
  const others = rowsOf(plan, 'routes')
    .filter(({ id }) => !ownIds.has(id as string))
    .filter(({ id, service }) => [everywhere, id, service].some((one) => reached.has(one)))
  return [...own, ...others.map((route) => touched(route, switched.has(route.service) ? 'update' : null))]
}

/** Requests are counted by route id, so a change of id is reported as a deletion and a creation. */
function ownChanges({ before, after }: Change): TouchedRoute[] {
  if (after && before?.id === after.id) return [touched(after, 'update')]
  return [...(before ? [touched(before, 'delete')] : []), ...(after ? [touched(after, 'create')] : [])]
}

function switchesService({ kind, fields }: Change): boolean {
  return kind === 'services' && fields.includes('enabled')
}

/** Returns the ids of the routes and services that the changed rows belong to. */
function reachedIds(plan: Changes): ReadonlySet<unknown> {
  const servicesByHost = Map.groupBy(rowsOf(plan, 'services'), ({ host }) => host)
  const upstreamNames = new Map(rowsOf(plan, 'upstreams').map(({ id, name }) => [id, name]))
  const servicesOf = (upstream: Row[string] | undefined) =>
    upstream === undefined ? [] : (servicesByHost.get(upstream) ?? []).map(({ id }) => id)
  const idsOf = (kind: string, row: Row): readonly unknown[] => {
    if (kind === 'routes' || kind === 'services') return [row.id]
    if (kind === 'plugins') return [row.route ?? row.service ?? everywhere]
    if (kind === 'upstreams') return servicesOf(row.name)
    if (kind === 'targets') return servicesOf(upstreamNames.get(row.upstream))
    // Consumers, credentials, certificates and vaults can matter on any route.
    return [everywhere]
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

function touched({ id, name = null }: Row, action: TouchedRoute['action']): TouchedRoute {
  return { id: id as string, name: name as string | null, action }
}
