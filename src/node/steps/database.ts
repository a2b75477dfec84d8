// The datastore of a node with Postgres. Starts the embedded server if the node has one, and opens the
// connection pools.
import { withTimeout } from '../../base/clock.ts'
import { TroopError } from '../../base/errors.ts'
import { Mesh, type MeshOptions } from '../../cluster/mesh.ts'
import { DataPlaneLinks } from '../../cluster/relay/data-plane-links.ts'
import { parseKeys } from '../../cluster/transport/keys.ts'
import { TlsTransport } from '../../cluster/transport/tls-transport.ts'
import { Database } from '../../datastore/postgres/database.ts'
import { neededMigrations } from '../../datastore/postgres/migrate.ts'
import { postgresNotes } from '../../datastore/postgres/notes.ts'
import type { RowWriter } from '../../datastore/rows/row-writer.ts'
import { postgresSuspects } from '../../datastore/rows/suspect-rows.ts'
import { postgresCounters } from '../../limits/counters/postgres-counters.ts'
import type { Agent } from '../agent/agent.ts'
import { type MeshDatastore, postgresDatastore } from '../agent/agent-datastore.ts'
import { openCopyDetector } from '../host/cluster-marker-file.ts'
import {
  describeServer,
  loginOf,
  migrationModules,
  openPostgres,
  requireChosenDatabase,
  requireCompatibleSchema,
  type SystemServices,
} from '../host/datastore.ts'
import { entitiesOf } from '../host/plugins.ts'
import { type RowWriterOptions, rowWriter } from '../workers/row-writer.ts'
import type { NodeDatastore, WithPlugins } from './node-datastore.ts'

/** Time for running queries to finish at shutdown. Their callers have stopped already. */
const databaseStopMs = 2000

export async function openDatabase(node: WithPlugins): Promise<NodeDatastore> {
  const { setup, services, lifecycle } = node
  const logger = services.logger.scope('database')
  const opened = await openPostgres(setup.config, services, lifecycle.resources, lifecycle.interruption)
  let { description } = opened
  const database = new Database(opened.options, {
    logger,
    needed: () => neededMigrations(migrationModules(setup.plugins)),
  })
  lifecycle.resources.defer('database', () => closeDatabase(database, services))
  await requireChosenDatabase(setup.config, database)
  // Between datacenters, a new connection adds too many round trips to a request.
  if (setup.config['cluster.profile'] === 'wan') database.keepWarm()
  else database.keepOne()
  const datastore = postgresDatastore(database, services.clock, logger)
  const links = setup.config.role === 'control_plane' ? new DataPlaneLinks() : undefined
  const copyDetector = openCopyDetector(setup.config, database, description, {
    ...services,
    logger: services.logger.scope('cluster'),
  })
  return {
    ...datastore,
    get description() {
      return description
    },
    database,
    links,
    notes: postgresNotes(database),
    suspects: postgresSuspects(database),
    countAll: postgresCounters(database),
    attach: (host) => new Mesh({ ...meshOptions(node, datastore), copyDetector, links }, host),
    writerOf: (agent) => writerOf(node, database, agent),
    requireSchema: (plugins) => requireCompatibleSchema(database, plugins),
    applySecrets(config) {
      database.changeLogin(loginOf(config))
      if (config.database) description = describeServer(database.options)
      database.changeKeys(config.keyring_keys)
    },
  }
}

export function writerOf(
  { setup, services }: WithPlugins,
  { keyring }: Database,
  agent: Pick<Agent, 'store' | 'publish'> & Pick<RowWriterOptions, 'runAlone'>,
): RowWriter {
  return rowWriter({
    store: agent.store,
    runAlone: agent.runAlone,
    entities: () => entitiesOf(setup.plugins),
    publish: (written, waitMs) => agent.publish(written, waitMs),
    ackTimeoutMs: () => setup.config['cluster.ack_timeout'],
    keyring,
    logger: services.logger.scope('node'),
  })
}

function meshOptions(
  { setup, services }: WithPlugins,
  { registry, log }: MeshDatastore,
): Omit<MeshOptions, 'copyDetector'> {
  const { config } = setup
  const logger = services.logger.scope('cluster')
  const keys =
    config['cluster.encrypt'].length > 0 ? () => parseKeys(setup.config['cluster.encrypt']) : undefined
  return {
    ...services,
    logger,
    registry,
    log,
    createTransport: (urgent) =>
      new TlsTransport({ listen: config.cluster_listen, urgent, clock: services.clock, logger, keys }),
    profile: config['cluster.profile'],
    timing: {
      probeIntervalMs: config['cluster.probe_interval'],
      probeTimeoutMs: config['cluster.probe_timeout'],
      indirectProbes: config['cluster.indirect_probes'],
      suspicionMs: config['cluster.suspicion_timeout'],
      lagToleratedMs: config['cluster.lag_tolerated'],
      syncIntervalMs: config['cluster.sync_interval'],
      redialMostMs: config['cluster.redial_interval'],
    },
    autoJoin: config['cluster.auto-join'],
    recordsReturns: config['cluster.purge_on_join'] === 'all',
  }
}

/** Does not wait for an unresponsive server. */
function closeDatabase(database: Database, { clock, logger }: SystemServices): Promise<void> {
  const timeout = () => new TroopError('datastore-away', 'queries were still pending')
  return withTimeout(clock, databaseStopMs, database.stop(), timeout).catch((error) => {
    logger.warn('datastore connections closed with pending queries', { error })
  })
}
