// Opens the Admin APIs on the ports that were used for probes during startup.

import type { Database } from '../../datastore/postgres/database.ts'
import { CacheView } from '../../kong08/admin/cache-view.ts'
import { AdminApis } from '../listeners/admin-apis.ts'
import { adminOptionsOf } from './admin-options.ts'
import type { FeatureNode } from './feature.ts'

export async function openAdmin(baseNode: FeatureNode, database: Database): Promise<void> {
  const { options, setup, lifecycle, laterParts, listeners, agent, workers } = baseNode
  const cacheView = new CacheView(agent.catalog, () => workers.count('routed'))
  const node = { ...baseNode, database, cacheView }
  const admins = new AdminApis()
  await node.startupWait.stop()
  const { config } = setup
  await admins.start(adminOptionsOf(node), {
    resources: lifecycle.resources,
    onListening: listeners.add,
    report: options.report,
  })
  laterParts.admins = {
    check: (plugins) => admins.check(adminOptionsOf(node, plugins)),
    reload: () => admins.reload(adminOptionsOf(node)),
  }
  // A token file may have changed while the ports opened.
  if (setup.config !== config) laterParts.admins.reload()
}
