// Starts the agent (agent/startup.ts): migrations, registration and the load of all preloaded tables. Without
// Postgres the node serves from its local copy, or waits.

import type { Database } from '../../datastore/postgres/database.ts'
import { waitForOtherCluster } from '../../datastore/postgres/notes.ts'
import { gatewayTables } from '../../model/stored.ts'
import { migrateDatastore, migrateWithoutTimeout, withoutDetails } from '../host/datastore.ts'
import { hasOwnConfiguration } from '../host/own-configuration.ts'
import { isOptional, reportMissingPlugins, requirePlugins, requireRoutePlugins } from '../host/plugins.ts'
import type { FeatureNode } from './feature.ts'

export async function joinCluster(node: FeatureNode): Promise<void> {
  const { options, setup, lifecycle, agent, datastore, startupWait } = node
  if (agent.transfer) agent.transfer.onTransfer = () => startupWait.waitForTransfer()
  const bound = await agent.start(lifecycle.resources, {
    prepare: () => prepareDatastore(node),
    checkSchema: () => datastore.requireSchema(setup.plugins),
    onWaiting: (delay) => startupWait.wait(delay),
    onLoadStalled: (error, blocker) => startupWait.waitForLoad(error, blocker),
    onReturned() {
      for (const part of node.features.parts) part.onDatastoreReturned?.()
    },
    onOutdated: (error) => lifecycle.fail(error),
  })
  if (agent.transfer) agent.transfer.onTransfer = undefined
  startupWait.endWait()
  // A start from the copy has skipped `prepare`.
  if (setup.config.strict_start) requireRoutePlugins(setup.plugins, agent.catalog.rows(gatewayTables.plugins))
  if (agent.copyState.resumedMs !== undefined) options.report(describeStartFromCopy(node))
  if (datastore.database) node.listeners.add('cluster_listen', bound)
}

function describeStartFromCopy({ agent, datastore: { uplink } }: FeatureNode): string {
  const { sponsorName: sponsor, rejection } = agent.sponsoredStart ?? {}
  if (sponsor) return `Postgres is unavailable: the node serves a copy from its sponsor ${sponsor}`
  const missing = uplink && !uplink.carrier ? 'The control plane' : 'Postgres'
  return `${missing} is unreachable: the node serves from its local copy${rejection ? `, and ${rejection}` : ''}`
}

async function prepareDatastore(node: FeatureNode): Promise<void> {
  const { options, setup, agent, datastore } = node
  const { plugins, pluginFailures } = setup
  const failures = new Map([...pluginFailures].filter(([entry]) => !isOptional(entry, setup.config)))
  await (datastore.database ? prepareDatabase(node, datastore.database) : datastore.requireSchema(plugins))
  if (setup.config.strict_start) await requirePlugins(plugins, agent.store)
  else await reportMissingPlugins({ plugins, failures }, agent.store, options.report)
  // The next steps load the node's own copy or store a name, and either can prevent a control plane from
  // sponsoring (vouching for) this data plane during an outage.
  if (agent.sponsoredStart) await datastore.registry.requireWritable()
}

async function prepareDatabase(node: FeatureNode, database: Database): Promise<void> {
  const { options, setup } = node
  const { plugins } = setup
  const migrate = options.foreground && !setup.config.strict_start ? migrateWithoutTimeout : migrateDatastore
  await migrate(database, plugins, node.services, withoutDetails(options.report), node.lifecycle.interruption)
  // Nodes on the embedded Postgres keep no copies, and a node with files fills the datastore anyway.
  if (setup.config.database !== undefined && !(await hasOwnConfiguration(setup.config)))
    await waitForOtherCluster(database.primary, node.services.clock)
  for (const part of node.features.parts) await part.prepare?.(database)
}
