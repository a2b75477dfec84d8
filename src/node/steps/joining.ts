// Starts the agent (agent/startup.ts): migrations, registration and the load of all whole tables. Without
// Postgres the node serves from its local copy, or waits.

import type { Database } from '../../datastore/postgres/database.ts'
import { waitForOtherCluster } from '../../datastore/postgres/notes.ts'
import { gatewayTables } from '../../model/stored.ts'
import { briefly, migrateDatastore, migratePatiently } from '../host/datastore.ts'
import { bringsConfiguration } from '../host/own-configuration.ts'
import { isOptional, reportMissingPlugins, requirePlugins, requireRoutePlugins } from '../host/plugins.ts'
import type { FeatureNode } from './feature.ts'

export async function joinCluster(node: FeatureNode): Promise<void> {
  const { options, setup, life, agent, datastore, waitingRoom } = node
  if (agent.transfer) agent.transfer.onTransfer = () => waitingRoom.waitForTransfer()
  const bound = await agent.start(life.resources, {
    prepare: () => prepareDatastore(node),
    checkSchema: () => datastore.requireSchema(setup.plugins),
    onWaiting: (delay) => waitingRoom.wait(delay),
    onLoadStalled: (error, obstacle) => waitingRoom.waitForLoad(error, obstacle),
    onReturned() {
      for (const part of node.features.parts) part.onDatastoreReturned?.()
    },
    onOutdated: (error) => life.fail(error),
  })
  if (agent.transfer) agent.transfer.onTransfer = undefined
  waitingRoom.endWait()
  // A start from the copy has skipped `prepare`.
  if (setup.config.strict_start) requireRoutePlugins(setup.plugins, agent.catalog.rows(gatewayTables.plugins))
  if (agent.copyState.resumedMs !== undefined) options.report(describeStartFromCopy(node))
  if (datastore.database) node.listeners.add('cluster_listen', bound)
}

function describeStartFromCopy({ agent, datastore: { uplink } }: FeatureNode): string {
  const { sponsorName: sponsor, refusal } = agent.sponsoredStart ?? {}
  if (sponsor) return `Postgres is unavailable: the node serves a copy from its sponsor ${sponsor}`
  const missing = uplink && !uplink.carrier ? 'The control plane' : 'Postgres'
  return `${missing} is unreachable: the node serves from its local copy${refusal ? `, and ${refusal}` : ''}`
}

async function prepareDatastore(node: FeatureNode): Promise<void> {
  const { options, setup, agent, datastore } = node
  const { plugins, pluginFailures } = setup
  const failures = new Map([...pluginFailures].filter(([entry]) => !isOptional(entry, setup.config)))
  await (datastore.database ? prepareDatabase(node, datastore.database) : datastore.requireSchema(plugins))
  if (setup.config.strict_start) await requirePlugins(plugins, agent.store)
  else await reportMissingPlugins({ plugins, failures }, agent.store, options.report)
  // The next steps load the node's own copy or store a name, and either can rule out a sponsor.
  if (agent.sponsoredStart) await datastore.registry.requireWritable()
}

async function prepareDatabase(node: FeatureNode, database: Database): Promise<void> {
  const { options, setup } = node
  const { plugins } = setup
  const migrate = options.foreground && !setup.config.strict_start ? migratePatiently : migrateDatastore
  await migrate(database, plugins, node.services, briefly(options.report), node.life.interruption)
  // Nodes on the embedded Postgres keep no copies, and a node with files fills the datastore anyway.
  if (setup.config.database !== undefined && !(await bringsConfiguration(setup.config)))
    await waitForOtherCluster(database.primary, node.services.clock)
  for (const part of node.features.parts) await part.prepare?.(database)
}
