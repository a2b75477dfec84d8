// Names the routes outside the tags of a plan that can lose requests or gain a plugin. The plan changes no
// row of theirs, so its list of changes does not show them.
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
import { placeOf } from '../yaml/source-locations.ts'
import type { Change, Plan } from './plan.ts'

/** A warning counts further routes. */
const namesMax = 20
/** So many comparisons take about a second. Only routes that share a host and a path are compared. */
const comparisonsMax = 500_000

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
    if (entry && this.#comparisons > comparisonsMax) {
      const { file } = placeOf(entry.source)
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
      if (this.#comparisons > comparisonsMax) return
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
    const own = this.#newReaches()
    if (own.length === 0) return
    const losers = new Map<Row, Set<Row>>()
    for (const [mine, other] of pairsOf(own, this.#outside(this.#rows.routes).flatMap(reachesOf))) {
      if (++this.#comparisons > comparisonsMax) break
      if (canTake(mine, other))
        losers.set(mine.route, (losers.get(mine.route) ?? new Set<Row>()).add(other.route))
    }
    const hint = 'if this is not intended, give the route its own host or path'
    for (const { row, entry } of this.#plan.rowsOf('routes'))
      this.#warn(entry, 'can take requests from', [...(losers.get(row) ?? [])], hint)
  }

  /** A route also begins to take requests when it gets a service that is enabled. */
  #newReaches(): Reach[] {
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
    const message = `${effect} ${this.#rows.formatRoutes(sorted, entry.fields, namesMax)}, outside the tags`
    this.#warnings.push(new OutsideTags(message, { ...placeOf(entry.source), entity: labelOf(entry) }, hint))
  }
}

/** A tie counts, because ids decide it. Stream routes have another ranking, so any overlap counts. */
function canTake(mine: Reach, other: Reach): boolean {
  const lead = mine.tier - other.tier || mine.withinTier - other.withinTier
  return (
    (lead >= 0 || isStreamRoute(mine.route)) &&
    !areMutuallyExclusive(mine.route, other.route) &&
    canShadow(mine.route, other.route)
  )
}
