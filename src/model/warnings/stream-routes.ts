// Warns of stream routes that get no connections, or that close them.
import type { GatewayModel } from '../model.ts'
import { failsOnStreams, isStreamRoute, streamConflict } from '../stream-plugins.ts'
import { type CheckedRows, type EntityWarning, scopeField } from './checked-rows.ts'

/**
 * Only this node's own listeners are checked. A file that is checked without a node has no listeners to check
 * against.
 */
export function* checkStreamListeners(
  { routes, source }: CheckedRows,
  { streamListeners }: GatewayModel,
): Generator<EntityWarning> {
  if (!streamListeners) return
  const served = streamListeners.flatMap(({ ssl }) => (ssl ? ['tls', 'tls_passthrough'] : ['tcp']))
  for (const row of routes.filter(source.isWritten).filter(isStreamRoute)) {
    if (row.protocols.some((protocol) => served.includes(protocol))) continue
    const isPlain = row.protocols.includes('tcp')
    const port = row.destinations?.find((one) => one.port)?.port ?? '<port>'
    yield {
      row,
      path: ['protocols'],
      message: `this node has no listener for ${isPlain ? 'tcp' : 'tls'} connections`,
      hint: `add "0.0.0.0:${port}${isPlain ? '' : ' ssl'}" to stream_listen on the nodes that should serve the route, and restart them`,
    }
  }
}

/** A route closes its connections if a plugin cannot run on them, unless the plugin is `fault_tolerant`. */
export function* checkClosedStreams(rows: CheckedRows, model: GatewayModel): Generator<EntityWarning> {
  if (!rows.routes.some(isStreamRoute)) return
  const { isWritten } = rows.source
  for (const plugin of rows.plugins.filter((one) => failsOnStreams(one, model.streamRoleOf(one.name)))) {
    const routes = rows.routesOf(plugin).filter(isStreamRoute)
    const hint = `attach ${plugin.name} only to HTTP routes`
    if (!isWritten(plugin)) {
      const message = `${plugin.name} applies, but ${streamConflict(plugin, 'this route').reason}`
      for (const row of routes.filter(isWritten)) yield { row, path: ['protocols'], message, hint }
    } else if (routes.length > 0) {
      const names = `${routes.length > 1 ? 'each of the ' : ''}${rows.formatRoutes(routes, plugin)}`
      yield { row: plugin, path: [scopeField(plugin)], message: streamConflict(plugin, names).reason, hint }
    }
  }
}
