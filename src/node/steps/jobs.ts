// Starts the background jobs of plugins, such as the orders of acme.
import type { Database } from '../../datastore/postgres/database.ts'
import { PluginJobs } from '../../features/plugins/plugin-jobs.ts'
import type { WithProxy } from './proxy.ts'

export function startJobs(node: WithProxy, database: Database): void {
  const { setup } = node
  const jobs = new PluginJobs({
    ...node.services,
    agent: node.agent,
    database,
    hosts: node.pluginHosts,
    plugins: () => setup.plugins,
    config: () => setup.config,
    vaultSources: node.vaultSources,
    authorities: () => setup.proxy.upstreamTls.authorities,
    outgoingProxy: () => setup.proxy.outgoingProxy,
  })
  node.later.jobs = jobs
  node.life.resources.use('jobs of plugins', jobs).start()
}
