// The rows that the checks of this directory compare, and the warnings that they return.
import type { Row } from '../../base/json.ts'
import { joinWithAnd } from '../../base/list.ts'
import type { Warning } from '../checks/warnings.ts'
import type { PluginRow, RouteRow, ServiceRow } from '../entity-rows.ts'
import { callersOf, precedenceOf } from '../plugin-precedence.ts'

export interface EntityWarning extends Warning {
  /** One of the written rows. */
  readonly row: Row
  /** The remedy. */
  readonly hint: string
  /** The code in the report of a file. Default: `value-doubtful`. */
  readonly code?: 'path-literal' | 'host-suspicious'
}

export const checkedKinds = ['services', 'routes', 'plugins', 'upstreams', 'targets'] as const
export type CheckedKind = (typeof checkedKinds)[number]

export interface RowSource {
  /** Returns valid rows with ids as references. The written rows come last. */
  readonly rowsOf: (kind: CheckedKind) => readonly Row[]
  /** True for a row of the current write or file. Only those get warnings. */
  readonly isWritten: (row: Row) => boolean
  /** Returns the label of a route in a warning about `subject`. */
  readonly nameOf: (route: Row, subject: Row) => string
}

export class CheckedRows {
  readonly source: RowSource
  readonly services: readonly ServiceRow[]
  /** The routes of disabled services are left out, since they take no requests. */
  readonly routes: readonly RouteRow[]
  readonly plugins: readonly PluginRow[]
  /** Each route is listed under its own id and under the id of its service. */
  #routesByOwner: ReadonlyMap<unknown, readonly RouteRow[]> | undefined
  #enabledPlugins: ReadonlyMap<string, readonly PluginRow[]> | undefined

  constructor(source: RowSource) {
    this.source = source
    this.services = source.rowsOf('services') as readonly ServiceRow[]
    this.plugins = source.rowsOf('plugins') as readonly PluginRow[]
    const disabled = new Set<unknown>(
      this.services.filter(({ enabled }) => enabled === false).map(({ id }) => id),
    )
    this.routes = (source.rowsOf('routes') as readonly RouteRow[]).filter(
      ({ service }) => !disabled.has(service),
    )
  }

  /** Returns the routes in the scope of a plugin. */
  routesOf({ route, service }: PluginRow): readonly RouteRow[] {
    if (!route && !service) return this.routes
    this.#routesByOwner ??= new Map([
      ...Map.groupBy(this.routes, ({ id }) => `route ${id}`),
      ...Map.groupBy(this.routes, ({ service }) => `service ${service}`),
    ])
    const routes = this.#routesByOwner.get(route ? `route ${route}` : `service ${service}`) ?? []
    return service ? routes.filter((one) => one.service === service) : routes
  }

  /** Returns the enabled configuration of the same plugin that its callers get on a route or a service. */
  effectivePlugin(
    plugin: PluginRow,
    route: PluginRow['route'],
    service: PluginRow['service'],
  ): PluginRow | undefined {
    this.#enabledPlugins ??= Map.groupBy(
      this.plugins.filter(({ enabled }) => enabled !== false),
      (one) => `${one.name} ${callersOf(one)} ${one.route ?? one.service ?? null}`,
    )
    return [...new Set([callersOf(plugin), null])]
      .flatMap((callers) =>
        [route, service, null].flatMap(
          (owner) => this.#enabledPlugins?.get(`${plugin.name} ${callers} ${owner}`) ?? [],
        ),
      )
      .filter((one) => !one.service || one.service === service)
      .sort((one, other) => precedenceOf(other) - precedenceOf(one))[0]
  }

  /**
   * For example `routes a, b, c and 12 more`. The default of `namesMax` keeps it short enough for a response
   * header.
   */
  formatRoutes(routes: readonly Row[], subject: Row, namesMax = 3): string {
    const names = routes.slice(0, namesMax).map((route) => this.source.nameOf(route, subject))
    if (routes.length > namesMax) names.push(`${routes.length - namesMax} more`)
    return `${routes.length === 1 ? 'route' : 'routes'} ${joinWithAnd(names)}`
  }
}

/** Returns the field of a plugin to which a warning about its routes is attached. */
export function scopeField({ route, service }: PluginRow): string {
  if (route) return 'route'
  return service ? 'service' : 'name'
}
