// A plugin runs only on protocols that it shares with its route, or with at least one route of its service.
import type { JsonObject, Row } from '../../../base/json.ts'
import { faultMessage } from '../../../model/errors.ts'
import { Fault } from '../../../model/fault.ts'
import type { Entry } from '../entry.ts'

type PlannedRows = Iterable<{ readonly row: Row; readonly entry?: Entry }>

/**
 * Finds plugins that could never run. As in the Admin API, a plugin is checked only if it sets `protocols`
 * explicitly.
 */
export function* findUnservedPlugins(
  plugins: PlannedRows,
  routes: PlannedRows,
): Iterable<{ readonly entry: Entry; readonly field: string; readonly message: string }> {
  const withExplicitProtocols = [...plugins].filter(
    ({ entry }) => entry && (entry.source.value as JsonObject).protocols,
  )
  if (withExplicitProtocols.length === 0) return
  const all = [...routes].map(({ row }) => row)
  const byId = Map.groupBy(all, ({ id }) => id)
  const byService = Map.groupBy(all, ({ service }) => service)
  for (const { entry, row } of withExplicitProtocols) {
    const pluginRoutes = (row.route ? byId.get(row.route) : row.service && byService.get(row.service)) || []
    const pluginProtocols = row.protocols as readonly string[]
    const isShared = ({ protocols }: Row) =>
      pluginProtocols.some((one) => (protocols as string[]).includes(one))
    if (!entry || pluginRoutes.length === 0 || pluginRoutes.some(isShared)) continue
    const error = new Fault(row.route ? 'route-protocols' : 'service-protocols')
    yield { entry, field: 'protocols', message: faultMessage(error) }
  }
}
