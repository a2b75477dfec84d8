// Warns of an OpenAPI document whose paths begin with the path of its service. By default, the plugin removes
// that path before it looks up the operation, so it would reject every request.
import type { Row } from '../../base/json.ts'
import type { PluginRow } from '../entity-rows.ts'
import type { GatewayModel } from '../model.ts'
import type { CheckedRows, EntityWarning } from './checked-rows.ts'

export async function checkServicePaths(rows: CheckedRows, model: GatewayModel): Promise<EntityWarning[]> {
  const warnings: EntityWarning[] = []
  for (const row of rows.plugins) {
    const findRepeated = servicePathCheckOf(row, model)
    if (!findRepeated || !rows.source.isWritten(row)) continue
    const owner = row.route ? (rows.routesOf(row)[0]?.service ?? 'none') : row.service
    const paths = rows.services.flatMap(({ id, path }) => (path && (!owner || id === owner) ? path : []))
    const path = paths.length > 0 && (await findRepeated(row.config as Row, paths))
    if (path)
      warnings.push({
        row,
        path: ['config', 'include_service_path'],
        message: `the document's paths begin with the service's path ${path}, which is removed before they are matched`,
        hint: 'set include_service_path to true',
      })
  }
  return warnings
}

export function servicePathCheckOf(plugin: PluginRow, model: GatewayModel) {
  if (plugin.enabled === false) return undefined
  return model.entities.get('plugins')?.traitsOf?.(plugin)?.findRepeatedServicePath
}
