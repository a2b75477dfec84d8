// The checks for entities that are valid but cannot work. Files, plans and the Admin API run the same checks,
// and differ only in the rows that they can see. A warning never rejects a write.
import type { GatewayModel } from '../model.ts'
import type { CheckedRows, EntityWarning } from './checked-rows.ts'
import { checkDisabledPlugins } from './disabled-plugins.ts'
import { checkEqualRoutes } from './equal-routes.ts'
import { checkPathPatterns } from './path-patterns.ts'
import { checkPreflights } from './preflights.ts'
import { checkPorts, checkProbeTrust, checkUpstreamHosts } from './service-addresses.ts'
import { checkServicePaths } from './service-paths.ts'
import { checkClosedStreams, checkStreamListeners } from './stream-routes.ts'
import { checkZones, checkZoneTags } from './zone-preference.ts'

export async function findEntityWarnings(rows: CheckedRows, model: GatewayModel): Promise<EntityWarning[]> {
  return [
    ...checkUpstreamHosts(rows),
    ...checkPorts(rows),
    ...checkProbeTrust(rows),
    ...checkZones(rows, model.zones),
    ...checkZoneTags(rows),
    ...checkPathPatterns(rows),
    ...checkEqualRoutes(rows),
    ...checkStreamListeners(rows, model),
    ...checkClosedStreams(rows, model),
    ...checkPreflights(rows),
    ...checkDisabledPlugins(rows),
    ...(await checkServicePaths(rows, model)),
  ]
}
