// Warns of plugins that apply to a stream route but cannot run on connections. The route then closes its
// connections, or runs without the plugin if that is `fault_tolerant`.
import type { Row } from '../../../base/json.ts'
import type { GatewayModel } from '../../../model/model.ts'
import { findStreamFault, isStreamRoute } from '../../../model/stream-plugins.ts'
import { describeOutside, type Entry, labelOf, type Outside } from '../entry.ts'
import { ValueDoubtful } from '../errors.ts'
import type { Report } from '../reading/report.ts'
import { placeOf } from '../yaml/source-locations.ts'

export function checkClosedStreams(entries: readonly Entry[], model: GatewayModel, report: Report): void {
  const routes = entries.filter(({ entity, fields }) => entity.name === 'routes' && isStreamRoute(fields))
  if (routes.length === 0) return
  const rowOf = rowMaker(entries)
  const streamRoutes = routes.map((route) => ({
    ...rowOf(route),
    name: route.fields.name ?? `in line ${placeOf(route.source).line}`,
  }))
  for (const plugin of entries.filter(({ entity }) => entity.name === 'plugins')) {
    const fault = findStreamFault(rowOf(plugin), model.streamRoleOf(plugin.fields.name), streamRoutes)
    if (fault)
      report.addFault(new ValueDoubtful(fault.reason, { ...placeOf(plugin.source), entity: labelOf(plugin) }))
  }
}

/**
 * Returns a function that turns an entry into a row. Entries may have no id yet, so their index serves as
 * one.
 */
function rowMaker(entries: readonly Entry[]): (entry: Entry) => Row {
  const positions = new Map(entries.map((entry, position) => [entry, position]))
  const idOf = (other: Entry | Outside) =>
    'entity' in other ? String(positions.get(other)) : describeOutside(other)
  return (entry) => {
    const references = [...entry.references].map(([field, other]) => [field, idOf(other)])
    return { ...entry.fields, ...Object.fromEntries(references), id: idOf(entry) }
  }
}
