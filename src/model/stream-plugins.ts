// Decides which configurations of plugins concern the connections of stream routes, and which of them close
// these routes. Workers, `troop status` and the checks of files all ask here.
import type { JsonObject } from '../base/json.ts'
import type { PluginRow, RouteRow, Unchecked } from './entity-rows.ts'
import { isStreamProtocol } from './fields.ts'

/**
 * See `Plugin.streams`. Undefined for a plugin that says nothing about connections or is not installed: it
 * may be a guard.
 */
export type StreamRole = 'guards' | 'logs' | 'skips' | undefined

export interface StreamFault {
  readonly reason: string
  readonly closes: boolean
}

/** The rows can be stored ones, or come from a file or a request, where a reference is an object. */
type AnyPlugin = Unchecked<PluginRow>
type AnyRoute = Unchecked<RouteRow>

export const cannotRunOnStreams = 'the plugin cannot run on tcp and tls connections'

/** True for the routes that take connections. */
export function isStreamRoute({ protocols }: AnyRoute): boolean {
  return Array.isArray(protocols) && protocols.some((one) => isStreamProtocol(one) && one !== 'udp')
}

/**
 * A guard on a route or a service concerns their connections regardless of its `protocols`, because most
 * guards can list only the protocols of HTTP. Connections have no consumer.
 */
export function concernsStreams(
  { enabled, protocols, route, service, consumer, consumer_group }: AnyPlugin,
  role: StreamRole,
): boolean {
  if (enabled === false || (consumer ?? consumer_group) != null || role === 'skips') return false
  const isListed = Array.isArray(protocols) && protocols.some(isStreamProtocol)
  return isListed || (role !== 'logs' && (route ?? service) != null)
}

/** Only a logger stays away from requests because of its `protocols`. Any other plugin may be their guard. */
export function concernsRequests(row: AnyPlugin, role: StreamRole): boolean {
  return role !== 'logs' || row.route != null || !listsOnlyStreams(row)
}

export function listsOnlyStreams({ protocols }: AnyPlugin): boolean {
  return Array.isArray(protocols) && protocols.length > 0 && protocols.every(isStreamProtocol)
}

export function runsOnStreams(role: StreamRole): boolean {
  return role === 'guards' || role === 'logs'
}

/**
 * For a configuration that concerns connections and can't run on them. A limit with `fault_tolerant` is no
 * guard.
 */
export function closesStreams({ config }: AnyPlugin): boolean {
  return (config as JsonObject | null)?.fault_tolerant !== true
}

/** Names the first of the routes on which a configuration should run, and can't. */
export function findStreamFault(
  row: AnyPlugin,
  role: StreamRole,
  streamRoutes: readonly AnyRoute[],
): StreamFault | undefined {
  const route = failsOnStreams(row, role) && streamRoutes.find((route) => isOnRoute(row, route))
  return route ? streamFault(row, `route ${route.name ?? route.id}`) : undefined
}

/** True for a configuration that concerns connections and can't run on them. */
export function failsOnStreams(row: AnyPlugin, role: StreamRole): boolean {
  return !runsOnStreams(role) && concernsStreams(row, role)
}

/** @param route  names the route on which the configuration fails */
export function streamFault(row: AnyPlugin, route: string): StreamFault {
  const closes = closesStreams(row)
  const effect = closes ? 'closes them' : 'runs without it'
  return { reason: `${cannotRunOnStreams}, so ${route} ${effect}`, closes }
}

function isOnRoute({ route, service }: AnyPlugin, { id, service: ofRoute }: AnyRoute): boolean {
  return (route ?? id) === id && (service ?? ofRoute) === ofRoute
}
