// Loads the plugins, starts the embedded Postgres if the node has one, and opens the pools of connections.
import { withTimeout } from '../../base/clock.ts'
import { TroopError } from '../../base/errors.ts'
import { Database } from '../../datastore/postgres/database.ts'
import { neededMigrations } from '../../datastore/postgres/migrate.ts'
import { noteExpectation } from '../../datastore/postgres/notes.ts'
import type { Config } from '../../settings/config.ts'
import {
  type Datastore,
  migrationModules,
  openDatastore,
  passwordsOf,
  type SystemServices,
} from '../host/datastore.ts'
import { loadUsablePlugins, logSharedNames } from '../host/plugins.ts'
import { SecretWatcher } from '../host/secret-watcher.ts'
import { type NodeSetup, withPlugins } from './node-setup.ts'
import type { WithStatus } from './status.ts'

export interface WithDatabase extends WithStatus {
  readonly setup: NodeSetup
  readonly datastore: Datastore
  readonly database: Database
}

/** Time for running queries at a stop. Their callers have stopped already. */
const databaseStopMs = 2000

export async function openDatabase(node: WithStatus): Promise<WithDatabase> {
  const { options, services, life, later } = node
  const setup = await loadPlugins(node)
  const datastore = await openDatastore(setup.config, services, life.resources, life.interruption)
  options.report(`database...........${datastore.description}`)
  const database = new Database(datastore.options, {
    logger: services.logger.scope('database'),
    needed: () => neededMigrations(migrationModules(setup.plugins)),
  })
  life.resources.defer('database', () => closeDatabase(database, services))
  warnOtherCluster(database, services)
  // Between datacenters, a new connection costs a request too many round trips.
  if (setup.config['cluster.profile'] === 'wan') database.keepWarm()
  else database.keepOne()
  // A removed secret must also end on a node that starts or drains, which can take minutes.
  const takeSecrets = (config: Config) => {
    setup.config = config
    database.changePasswords(passwordsOf(config))
    database.changeKeys(config.keyring_keys)
    later.cluster?.onKeysChanged()
    later.reloadAdmins?.()
  }
  life.resources.use('secret files', new SecretWatcher(() => setup.config, takeSecrets, services)).start()
  return { ...node, setup, datastore, database }
}

async function loadPlugins({ options, setup, services }: WithStatus): Promise<NodeSetup> {
  const { config, proxy } = setup
  const loaded = await loadUsablePlugins(config.custom_plugins, options.configPath, proxy.pluginVersions)
  if (config.strict_start) for (const error of loaded.failures.values()) throw error
  logSharedNames(services.logger.scope('node'), loaded.plugins, [])
  return withPlugins(setup, loaded)
}

/** Leaves a note in an empty datastore of another cluster, which keeps its nodes from serving it. */
function warnOtherCluster({ gate, ungated }: Database, { logger }: SystemServices): void {
  let isWriting = false
  gate.onOtherCluster(() => {
    if (isWriting) return
    isWriting = true
    void noteExpectation(ungated, 'other-cluster')
      // The table of notes may not exist yet. The next inspection tries again.
      .catch((error) => logger.debug('no note was left for the other cluster', { error }))
      .finally(() => {
        isWriting = false
      })
  })
}

/** Does not wait for an unresponsive server. */
function closeDatabase(database: Database, { clock, logger }: SystemServices): Promise<void> {
  const timeout = () => new TroopError('datastore-away', 'queries were still pending')
  return withTimeout(clock, databaseStopMs, database.stop(), timeout).catch((error) => {
    logger.warn('datastore connections closed with pending queries', { error })
  })
}
