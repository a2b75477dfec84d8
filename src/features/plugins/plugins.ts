// The parts of plugins that run in the main thread: Admin routes, queries to all nodes, and jobs.

import { pluginLookupOf } from '../../node/host/network-options.ts'
import type { FeatureNode } from '../../node/steps/feature.ts'
import { defineFeature } from '../../node/steps/feature.ts'
import { byEntity } from '../../node/workers/row-writer.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import { PluginHosts, pluginHandlers } from './plugin-hosts.ts'
import { PluginJobs } from './plugin-jobs.ts'

export const plugins = defineFeature(createPlugins, [
  {
    group: 'Configuration',
    name: 'troop_plugin_job_failures',
    type: 'gauge',
    help: 'Failures in a row of the background job of a plugin. For acme, `subject` is the name that gets no certificate.',
    labels: ['plugin', 'subject'],
    read: async ({ jobs }) =>
      (jobs?.failures ?? []).map(({ plugin, subject, count }) => ({
        labels: { plugin, subject },
        value: count,
      })),
  },
])

function createPlugins(node: FeatureNode) {
  const { setup, services, lifecycle, agent, workers, datastore } = node
  const hosts = new PluginHosts({
    ...services,
    cluster: agent.cluster,
    plugins: () => setup.plugins,
    writer: byEntity(node.writer),
    responseCache: workers.responseCache,
  })
  const jobs =
    datastore.database &&
    new PluginJobs({
      ...services,
      agent,
      database: datastore.database,
      hosts,
      plugins: () => setup.plugins,
      config: () => setup.config,
      vaultSources: node.vaultSources,
      authorities: () => setup.proxy.upstreamTls.authorities,
      outgoingProxy: () => setup.proxy.outgoingProxy,
      lookup: pluginLookupOf(setup.config, node.resolver),
    })
  return {
    jobs,
    routesOf: (loaded: readonly Plugin[]) => hosts.routesOf(loaded),
    answers: pluginHandlers(hosts),
    problems: () => jobs?.problems ?? [],
    // Jobs start only once the proxy listens, because a job can make another server call the proxy's ports.
    onProxyOpen: () => jobs && lifecycle.resources.use('jobs of plugins', jobs).start(),
    reload: () => jobs?.reload(),
    onVaultFilesChanged: () => jobs?.onVaultFilesChanged(),
  }
}
