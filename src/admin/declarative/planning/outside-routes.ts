// Warns about routes outside a plan's tags that can lose requests or gain a plugin. The plan does not change
// their rows, so its list of changes does not show them.
import type { Row } from '../../../base/json.ts'
import type { PluginRow } from '../../../model/entity-rows.ts'
import type { GatewayModel } from '../../../model/model.ts'
import { callersOf } from '../../../model/plugin-precedence.ts'
import { areMutuallyExclusive, canShadow } from '../../../model/routes/route-overlap.ts'
import { pairsOf, type Reach, reachesOf } from '../../../model/routes/route-reach.ts'
import { concernsRequests, concernsStreams, isStreamRoute } from '../../../model/stream-plugins.ts'
import type { CheckedRows } from '../../../model/warnings/checked-rows.ts'
import { routeConditions } from '../../../model/warnings/equal-routes.ts'
import { type Entry, labelOf } from '../entry.ts'
import { OutsideTags } from '../errors.ts'
import { locationOf } from '../yaml/source-locations.ts'
import type { Change, Plan } from './plan.ts'

/** The most routes that a warning lists by name. The rest are only counted. */
const maxListedRoutes = 20
/** This many comparisons take about a second. Only routes that share a host and a path are compared. */
const maxComparisons = 500_000

export const matchingFields = [...routeConditions, 'protocols', 'priority', 'regex_priority']
const scopeFields = ['name', 'enabled', 'protocols', 'route', 'service', 'consumer', 'consumer_group']

export function describeOutsideRoutes(plan: Plan, rows: CheckedRows, model: GatewayModel): OutsideTags[] {
  return new OutsideRoutes(plan, rows, model).describe()
}

class OutsideRoutes {
  readonly #plan: Plan
  readonly #rows: CheckedRows
  readonly #model: GatewayModel
  readonly #warnings: OutsideTags[] = []
  #comparisons = 0

  constructor(plan: Plan, rows: CheckedRows, model: GatewayModel) {
    this.#plan = plan
    this.#rows = rows
    this.#model = model
  }

  describe(): OutsideTags[] {
    this.#findDisabled()
    this.#findGainedPlugins()
    this.#findLostRequests()
    const entry = this.#plan.changes.find((change) => change.entry)?.entry
    if (entry && this.#comparisons > maxComparisons) {
      const { file } = locationOf(entry.source)
      const message = `${file} overlaps with too many routes outside the tags to compare them all`
      this.#warnings.push(new OutsideTags(message, { file }, 'check their requests with "troop explain"'))
    }
    return this.#warnings
  }

  #findDisabled(): void {
    const byService = Map.groupBy(this.#outside(this.#rows.source.rowsOf('routes')), ({ service }) => service)
    for (const { entry, after } of this.#changesOf('services', ['enabled']))
      if (after?.enabled === false)
        this.#warn(
          entry,
          'terminates all requests for',
          byService.get(after.id) ?? [],
          'leave the service enabled while others use it',
        )
  }

  #findGainedPlugins(): void {
    const rows = this.#rows
    const callers = ['consumers', 'consumer_groups'].flatMap((kind) => this.#plan.rowsOf(kind))
    const ownCallers = new Set(callers.filter(({ entry }) => entry).map(({ row }) => row.id))
    for (const { entry, after } of this.#changesOf('plugins', scopeFields)) {
      const plugin = after as PluginRow
      // A plugin of a team's own consumer runs on all routes, but only for that consumer.
      if (!plugin.route && !plugin.service && ownCallers.has(callersOf(plugin))) continue
      if (this.#comparisons > maxComparisons) return
      const role = this.#model.streamRoleOf(plugin.name)
      const routes = this.#outside(rows.routesOf(plugin))
      this.#comparisons += routes.length
      const gaining = routes
        .filter((route) => (isStreamRoute(route) ? concernsStreams : concernsRequests)(plugin, role))
        .filter(({ id, service }) => rows.effectivePlugin(plugin, id, service)?.id === plugin.id)
      this.#warn(
        entry,
        'will run on',
        gaining,
        'if this is not intended, attach the plugin to your own routes',
      )
    }
  }

  #findLostRequests(): void {
    const changedPatterns = this.#newMatchPatterns()
    if (changedPatterns.length === 0) return
    const routesLosingTo = new Map<Row, Set<Row>>()
    for (const [candidate, other] of pairsOf(
      changedPatterns,
      this.#outside(this.#rows.routes).flatMap(reachesOf),
    )) {
      if (++this.#comparisons > maxComparisons) break
      if (canTakeRequests(candidate, other))
        routesLosingTo.set(
          candidate.route,
          (routesLosingTo.get(candidate.route) ?? new Set<Row>()).add(other.route),
        )
    }
    const hint = 'if this is not intended, give the route its own host or path'
    for (const { row, entry } of this.#plan.rowsOf('routes'))
      this.#warn(entry, 'can take requests from', [...(routesLosingTo.get(row) ?? [])], hint)
  }

  /**
   * Returns the match patterns of the plan's routes that can start matching new requests. That includes
   * routes whose service becomes enabled.
   */
  #newMatchPatterns(): Reach[] {
    const served = new Set(this.#rows.services.filter(({ enabled }) => enabled).map(({ id }) => id))
    const switched = new Set(this.#changesOf('services', ['enabled']).map(({ after }) => after?.id))
    const moved = this.#changesOf('routes', ['service']).filter(
      ({ before }) => !served.has(String(before?.service)),
    )
    const changed = new Set(
      [...this.#changesOf('routes', matchingFields), ...moved].map(({ after }) => after?.id),
    )
    return this.#rows.routes
      .filter(this.#rows.source.isWritten)
      .filter(({ id, service }) => changed.has(id) || switched.has(service))
      .flatMap(reachesOf)
  }

  /** Returns the creations of a kind, and the updates of one of the fields. */
  #changesOf(kind: string, fields: readonly string[]): Change[] {
    return this.#plan.changes.filter(
      (change) =>
        change.kind === kind && (!change.before || change.fields.some((field) => fields.includes(field))),
    )
  }

  #outside<Route extends Row>(routes: readonly Route[]): Route[] {
    return routes.filter((route) => !this.#rows.source.isWritten(route))
  }

  #warn(entry: Entry | undefined, effect: string, routes: readonly Row[], hint: string): void {
    if (!entry || routes.length === 0) return
    const sorted = routes.toSorted((one, other) =>
      String(one.name ?? one.id) < String(other.name ?? other.id) ? -1 : 1,
    )
    const message = `${effect} ${this.#rows.formatRoutes(sorted, entry.fields, maxListedRoutes)}, outside the tags`
    this.#warnings.push(
      new OutsideTags(message, { ...locationOf(entry.source), entity: labelOf(entry) }, hint),
    )
  }
}

/**
 * True if the first route can take requests from the second. A tie in priority counts, because ids break it.
 * Stream routes are ranked differently, so any overlap counts.
 */
function canTakeRequests(candidate: Reach, other: Reach): boolean {
  const priorityDiff = candidate.tier - other.tier || candidate.withinTier - other.withinTier
  return (
    (priorityDiff >= 0 || isStreamRoute(candidate.route)) &&
    !areMutuallyExclusive(candidate.route, other.route) &&
    canShadow(candidate.route, other.route)
  )
}
