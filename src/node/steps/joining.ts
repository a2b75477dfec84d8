// Starts the agent (agent/startup.ts): migrations, registration and the load of all whole tables. Without
// Postgres the node serves from its local copy, or waits.

import { ChangeLog } from '../../admin/history/change-log.ts'
import type { Database } from '../../datastore/postgres/database.ts'
import { waitForOtherCluster } from '../../datastore/postgres/notes.ts'
import { importIfDue, reportKongTables } from '../../features/kong-import/kong-tables.ts'
import { KongWatcher } from '../../features/kong-import/kong-watcher.ts'
import { PluginHosts } from '../../features/plugins/plugin-hosts.ts'
import { HistoryReach } from '../../features/upkeep/history-reach.ts'
import { LogIndexer } from '../../features/upkeep/log-indexer.ts'
import { Sweeper } from '../../features/upkeep/sweeper.ts'
import { gatewayTables } from '../../model/stored.ts'
import { migrateDatastore, migratePatiently } from '../host/datastore.ts'
import { bringsConfiguration } from '../host/own-configuration.ts'
import { entitiesOf, reportMissingPlugins, requirePlugins, requireRoutePlugins } from '../host/plugins.ts'
import { WaitingRoom } from '../listeners/waiting-room.ts'
import { byEntity } from '../workers/row-writer.ts'
import { type Controlled, openControl } from './control.ts'
import { retentionOf } from './node-setup.ts'
import type { WithWorkers } from './workers.ts'

export interface Joined extends Controlled {
  readonly pluginHosts: PluginHosts
  readonly waitingRoom: WaitingRoom
  /** Undefined on a data plane. */
  readonly kongWatcher: KongWatcher | undefined
}

export async function joinCluster(launched: WithWorkers): Promise<Joined> {
  const node = prepareToJoin(launched)
  const { options, setup, life, later, agent, datastore, waitingRoom } = node
  const bound = await agent.start(life.resources, {
    prepare: () => prepareDatastore(node),
    checkSchema: () => datastore.requireSchema(setup.plugins),
    onWaiting: (delay) => waitingRoom.wait(delay),
    onLoadStalled: (error, obstacle) => waitingRoom.waitForLoad(error, obstacle),
    onReturned: () => later.files?.follow(),
    onOutdated: (error) => life.fail(error),
  })
  waitingRoom.endWait()
  // A start from the copy has skipped `prepare`.
  if (setup.config.strict_start) requireRoutePlugins(setup.plugins, agent.catalog.rows(gatewayTables.plugins))
  if (agent.copyState.resumedMs !== undefined)
    options.report(
      `${datastore.database ? 'Postgres' : 'The control plane'} is away: the node serves from its local copy`,
    )
  if (datastore.database) {
    node.listeners.add('cluster_listen', bound)
    startUpkeep(node, datastore.database)
  }
  return node
}

/**
 * Other nodes can ask plugins as soon as the agent listens, and commands can ask a node that waits for
 * Postgres.
 */
function prepareToJoin(launched: WithWorkers): Joined {
  const { options, setup, services, life, later, agent, workers } = launched
  const { database } = launched.datastore
  const pluginHosts = new PluginHosts({
    cluster: agent.cluster,
    plugins: () => setup.plugins,
    writer: byEntity(launched.writer),
    responseCache: workers.responseCache,
    logger: services.logger,
    clock: services.clock,
  })
  const historyReach = new HistoryReach({
    read: async () => database && new ChangeLog(database, retentionOf(setup.config)).reach(),
    isAway: () => life.state !== 'serving' || agent.isAway(),
    clock: services.clock,
  })
  const waitingRoom = new WaitingRoom({
    ...options,
    pair: setup.adminPair,
    awaited: database ? 'Postgres' : 'a control plane',
    workers: () => workers.state,
    onOpen: () => openControl({ ...launched, historyReach }),
    services,
  })
  later.pluginHosts = pluginHosts
  later.waitingRoom = life.resources.use('waiting room', waitingRoom)
  const kongWatcher =
    database &&
    new KongWatcher({
      database,
      config: setup.config,
      plugins: () => setup.plugins,
      services,
    })
  return { ...launched, pluginHosts, historyReach, waitingRoom, kongWatcher }
}

async function prepareDatastore(node: Joined): Promise<void> {
  const { options, setup, agent, datastore } = node
  const { plugins, pluginFailures: failures } = setup
  await (datastore.database ? prepareDatabase(node, datastore.database) : datastore.requireSchema(plugins))
  if (setup.config.strict_start) await requirePlugins(plugins, agent.store)
  else await reportMissingPlugins({ plugins, failures }, agent.store, options.report)
}

async function prepareDatabase(node: Joined, database: Database): Promise<void> {
  const { options, setup } = node
  const { plugins } = setup
  const migrate = options.foreground && !setup.config.strict_start ? migratePatiently : migrateDatastore
  await migrate(database, plugins, node.services, options.report, node.life.interruption)
  // Nodes on the embedded Postgres keep no copies, and a node with files fills the datastore anyway.
  if (setup.config.database !== undefined && !(await bringsConfiguration(setup.config)))
    await waitForOtherCluster(database.primary, node.services.clock)
  const importing = {
    plugins,
    services: node.services,
    report: options.report,
    signal: node.life.interruption,
  }
  const warning = await importIfDue(database, setup.config, importing)
  node.kongWatcher?.setWarning(warning)
  await reportKongTables(database, importing)
}

function startUpkeep({ setup, services, life, agent, kongWatcher }: Joined, database: Database): void {
  const { clock, logger } = services
  const entities = () => entitiesOf(setup.plugins)
  const sweeper = new Sweeper({ ...services, logger: logger.scope('node'), database, entities })
  life.resources.use('sweeper', sweeper).start()
  const isAway = () => agent.isAway()
  const indexer = new LogIndexer({ database, isAway, clock, logger: logger.scope('event-log') })
  life.resources.use('log indexer', indexer).start()
  if (kongWatcher) life.resources.use('kong watcher', kongWatcher).start()
}
