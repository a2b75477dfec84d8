// A preflight request has the method OPTIONS, so the cors plugin can respond to it only if a route matches
// that method.
import type { PluginRow, RouteRow } from '../entity-rows.ts'
import { ReachIndex, reachesOf } from '../routes/route-reach.ts'
import { isStreamRoute } from '../stream-plugins.ts'
import { type CheckedRows, type EntityWarning, scopeField } from './checked-rows.ts'

export function* checkPreflights(rows: CheckedRows): Generator<EntityWarning> {
  const plugins = rows.plugins.filter(isCors)
  if (plugins.length === 0 || !rows.routes.some(lacksOptions)) return
  const { isWritten } = rows.source
  const routesWithOptions = new ReachIndex(
    rows.routes.filter((route) => !lacksOptions(route) && !isStreamRoute(route)).flatMap(reachesOf),
  )
  const hint = "add OPTIONS to the route's methods"
  const describe = (routes: string) =>
    `cors cannot respond to preflight requests because OPTIONS does not match ${routes}`
  for (const plugin of plugins) {
    const routes = rows
      .routesOf(plugin)
      .filter((route) => (isWritten(plugin) || isWritten(route)) && lacksOptions(route))
      .filter(
        (route) =>
          expectsPreflights(route, plugin) &&
          rows.effectivePlugin(plugin, route.id, route.service) === plugin,
      )
      .filter((route) => reachesOf(route).some((reach) => routesWithOptions.overlapping(reach).next().done))
    if (!isWritten(plugin))
      for (const row of routes) yield { row, path: ['methods'], message: describe('this route'), hint }
    else if (routes.length > 0)
      yield {
        row: plugin,
        path: [scopeField(plugin)],
        message: describe(rows.formatRoutes(routes, plugin)),
        hint,
      }
  }
}

export function isCors({ name, enabled }: PluginRow): boolean {
  return name === 'cors' && enabled !== false
}

export function lacksOptions({ methods }: RouteRow): boolean {
  return Boolean(methods?.length) && !methods?.includes('OPTIONS')
}

/** A plain GET needs no preflight, and a wider plugin also covers routes such as a health check. */
function expectsPreflights({ methods }: RouteRow, plugin: PluginRow): boolean {
  return Boolean(plugin.route || methods?.some((method) => method !== 'GET' && method !== 'HEAD'))
}
