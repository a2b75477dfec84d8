// Routing without sockets, for tests of the request pipeline.
import { systemRandom } from '../../../src/base/random.ts'
import { ApiRouting } from '../../../src/kong08/routing/api-routing.ts'
import { Router } from '../../../src/kong08/routing/router.ts'
import { clientAddressRule } from '../../../src/proxy/http/client-address.ts'
import { PluginChains } from '../../../src/proxy/pipeline/plugin-chains.ts'
import { gatewayHeaders } from '../../../src/proxy/routing/dialect/gateway-headers.ts'
import { RouteTables } from '../../../src/proxy/routing/plans/route-tables.ts'
import { RouteRouting } from '../../../src/proxy/routing/route-routing.ts'
import { ScriptedCatalog } from '../../../src/testing/scripted-catalog.ts'
import { anyVariable } from '../permissive-options.ts'

/** Returns an empty catalog, and a routing that follows its changes. */
export function scriptedRouting({
  chains = new PluginChains([], {} as never),
  portMaps = [] as readonly string[],
} = {}): { catalog: ScriptedCatalog; tables: RouteTables; routing: RouteRouting } {
  const tables = new RouteTables(anyVariable)
  const routing = new RouteRouting({
    clientAddress: clientAddressRule([]),
    tables,
    kong08: new ApiRouting(new Router(), chains, 'troop/1'),
    expectsRoutes: true,
    chains,
    addressesOf: async () => [],
    peerTrust: undefined,
    random: systemRandom,
    headers: gatewayHeaders('troop/1', { portMaps }),
  })
  return { catalog: new ScriptedCatalog(new Router(), tables.projections), tables, routing }
}
