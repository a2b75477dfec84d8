// Opens the Admin APIs on the ports that the waiting room gives up.

import type { Database } from '../../datastore/postgres/database.ts'
import { KeyringOperator } from '../../features/keyring/keyring-operator.ts'
import { SignInIssuer } from '../../features/users/sign-in-issuer.ts'
import { CacheView } from '../../kong08/admin/cache-view.ts'
import { AdminApis } from '../listeners/admin-apis.ts'
import { adminOptionsOf } from './admin-options.ts'
import type { WithMetrics } from './metrics.ts'

export async function openAdmin(earlier: WithMetrics, database: Database): Promise<void> {
  const { options, setup, life, later, listeners, agent, workers } = earlier
  const cacheView = new CacheView(agent.catalog, () => workers.count('routed'))
  const signInIssuer = life.resources.use('issuer of sign-ins', createSignInIssuer(earlier))
  const keyringOperator = new KeyringOperator({
    database,
    cluster: agent.cluster,
    activateKey: (...args) => earlier.configurationProcesses.activateKey(...args),
    plugins: () => setup.plugins,
    logger: earlier.services.logger.scope('node'),
  })
  const node = { ...earlier, database, cacheView, keyringOperator, signInIssuer }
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

function createSignInIssuer({ setup, services }: WithMetrics): SignInIssuer {
  return new SignInIssuer({
    clock: services.clock,
    logger: services.logger.scope('admin'),
    network: () => ({
      authorities: setup.proxy.upstreamTls.authorities,
      outgoingProxy: setup.proxy.outgoingProxy,
    }),
  })
}
