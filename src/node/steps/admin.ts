// Opens the Admin APIs on the ports that the waiting room gives up.

import type { Database } from '../../datastore/postgres/database.ts'
import { CacheView } from '../../kong08/admin/cache-view.ts'
import { AdminApis } from '../listeners/admin-apis.ts'
import { adminOptionsOf } from './admin-options.ts'
import type { FeatureNode } from './feature.ts'

export async function openAdmin(earlier: FeatureNode, database: Database): Promise<void> {
  const { options, setup, life, later, listeners, agent, workers } = earlier
  const cacheView = new CacheView(agent.catalog, () => workers.count('routed'))
  const node = { ...earlier, database, cacheView }
  const admins = new AdminApis()
  await node.waitingRoom.stop()
  const { config } = setup
  await admins.start(adminOptionsOf(node), {
    resources: life.resources,
    onListening: listeners.add,
    report: options.report,
  })
  later.admins = {
    check: (plugins) => admins.check(adminOptionsOf(node, plugins)),
    reload: () => admins.reload(adminOptionsOf(node)),
  }
  // A token file may have changed while the ports opened.
  if (setup.config !== config) later.admins.reload()
}
