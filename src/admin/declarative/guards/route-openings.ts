// Warns about routes whose requests could bypass a security plugin once a plan is applied, because they would
// match a different route. The plan's list of changes does not show this.

import type { RouteRow } from '../../../model/entity-rows.ts'
import type { GatewayModel } from '../../../model/model.ts'
import { RouteMoves } from '../../../model/routes/route-moves.ts'
import { RouteOpens } from '../errors.ts'
import type { StoredRows } from '../planning/matching.ts'
import { matchingFields } from '../planning/outside-routes.ts'
import type { Change, Plan } from '../planning/plan.ts'
import { RowLabels } from '../planning/row-labels.ts'
import { locationOf } from '../yaml/source-locations.ts'
import { SecurityPluginIndex } from './guards.ts'
import { pluginRoles } from './plugin-roles.ts'
import { describeMove, SecurityComparison } from './security-comparison.ts'
import { finalRows, rowsOf } from './typed-rows.ts'

/** This many comparisons take about a second. Only routes that share a host and a path are compared. */
const maxComparisons = 200_000
/** More warnings would hide the plan. */
const maxWarnings = 50
const routingFields = [...matchingFields, 'id', 'service', 'enabled']

/** @param file  the file to report for a warning that has no entry, such as one about a deleted route */
export function describeOpenings(
  plan: Plan,
  stored: StoredRows,
  model: GatewayModel,
  file = '',
  roles = pluginRoles(model),
): RouteOpens[] {
  const routingChanges = plan.changes.filter(movesRequests)
  if (routingChanges.length === 0 || !rowsOf(stored, 'plugins').some(roles.isSecurityPlugin)) return []

  const final = finalRows(plan)
  const planned = new SecurityPluginIndex(final, roles)
  const comparison = new SecurityComparison(model, new SecurityPluginIndex(stored, roles), planned)
  const labels = new RowLabels(model.entities, (kind) =>
    [stored, final].flatMap((rows) => rows.get(kind) ?? []),
  )
  const changes = new Map(
    routingChanges.flatMap((one) => [one.before, one.after].map((row) => [row?.id, one])),
  )
  const changeOf = ({ id, service }: RouteRow) => changes.get(id) ?? changes.get(service ?? null)
  const moves = new RouteMoves(servedRoutes(stored), servedRoutes(final))

  const warnings = new Map<string, RouteOpens>()
  for (const pair of moves.candidates((route) => changeOf(route) !== undefined)) {
    if (moves.comparisons > maxComparisons || warnings.size === maxWarnings)
      return [...warnings.values(), new RouteOpens('too many routes overlap to compare them all', { file })]
    const [{ route: from }, { route: to }] = pair
    const weakness = comparison.weaknessOf(from, to)
    // An additional plugin alongside the same security plugins, such as a post-function, rarely lets requests
    // bypass them.
    if (!weakness || weakness.kind === 'passed' || planned.rejectsAllOn(to) || !moves.canMove(...pair))
      continue
    const [subject, other] = changeOf(to) ? [to, from] : [from, to]
    const act = from.id === to.id ? 'keeps' : subject === to ? 'takes' : 'leaves'
    const message = `${labels.of('routes', subject)} ${describeMove(act, labels.of('routes', other), weakness)}`
    const entry = changeOf(subject)?.entry
    warnings.set(message, new RouteOpens(message, entry ? locationOf(entry.source) : { file }))
  }
  return [...warnings.values()]
}

/**
 * True if the change can send requests to a different route. Creating or deleting a service does not count,
 * because its routes have changes of their own.
 */
function movesRequests({ kind, action, fields }: Change): boolean {
  if (action !== 'update') return kind === 'routes'
  return (kind === 'routes' || kind === 'services') && fields.some((field) => routingFields.includes(field))
}

function servedRoutes(rows: StoredRows): RouteRow[] {
  const disabled = new Set<unknown>(
    rowsOf(rows, 'services').flatMap(({ id, enabled }) => (enabled ? [] : id)),
  )
  return rowsOf(rows, 'routes').filter(({ service }) => !disabled.has(service))
}
