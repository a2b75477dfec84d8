// Access to the datastore's schema for commands.

import type { GatewayConfiguration } from '../admin/declarative/configuration.ts'
import { CleanupStack } from '../base/cleanup-stack.ts'
import { systemClock } from '../base/clock.ts'
import { silentLogger } from '../base/logs/logger.ts'
import { systemRandom } from '../base/random.ts'
import { Database } from '../datastore/postgres/database.ts'
import { OlderNodesRegistered } from '../datastore/postgres/errors.ts'
import { buildLogIndexes } from '../datastore/postgres/log-indexes.ts'
import {
  listMigrations,
  type ModuleMigrations,
  removeSilentNodes,
  requirePostgres15,
  resetDatabase,
} from '../datastore/postgres/migrate.ts'
import { importIfDue, isImportDue, reportKongTables } from '../features/kong-import/kong-tables.ts'
import {
  approveDatastore,
  migrateDatastore,
  migrationModules,
  openPostgres,
  requireChosenDatabase,
} from '../node/host/datastore.ts'
import { loadConfiguredPlugins } from '../node/host/plugins.ts'
import type { LoadedConfig } from '../settings/config.ts'

/** Dropping tables waits for locks of running nodes. */
const statementLimitMs = 60_000

export interface DatastoreSchema {
  /** Description of the datastore. */
  readonly description: string
  readonly database: Database
  list(): Promise<ModuleMigrations[]>
  /**
   * Checks the keyring. Unlike a node, a command does not check this before each statement, so each step that
   * writes calls it first. Returns the id of the active key.
   * @throws {DatastoreUnusable} if the datastore is sealed with a key that the settings lack
   */
  requireKey(): Promise<string | null>
  /**
   * @param report  called with a line for each step
   * @param importedKeyId  see `prepareKeyring`
   */
  migrate(report: (line: string) => void, importedKeyId?: string): Promise<void>
  /**
   * Like `migrate`, but if only silent nodes are too old for it, removes them once `confirm` has resolved.
   */
  migrateWithoutSilentNodes(
    report: (line: string) => void,
    confirm: (names: readonly string[]) => Promise<void>,
  ): Promise<void>
  /** See `importIfDue`. */
  importIfDue(report: (line: string) => void): Promise<unknown>
  /** Reports how to import Kong's configuration, unless the first start will do that. */
  reportKongTables(report: (line: string) => void): Promise<void>
  /** See `approveDatastore`. */
  agree(): Promise<void>
  /**
   * Gives a new datastore its cluster id and secret, as the start of a node does. Running nodes create
   * neither, so the next node to start would have a secret that the others do not have yet.
   */
  initializeCluster(): Promise<void>
  /** Builds the missing indexes of the log, unless a node is doing that. */
  index(report: (line: string) => void): Promise<void>
  /** @param report  called with a line for each blocking session */
  reset(report: (line: string) => void): Promise<void>
  /** The entities in the tables, once the migrations have run. */
  configuration(): Promise<GatewayConfiguration>
}

/** Connects to the datastore, or starts the embedded one, while `use` runs. */
export async function withSchema<T>(
  loaded: LoadedConfig,
  use: (schema: DatastoreSchema) => Promise<T>,
): Promise<T> {
  const { config, path } = loaded
  // Errors are thrown and printed by the command.
  const logger = silentLogger
  const services = { clock: systemClock, random: systemRandom, logger }
  const resources = new CleanupStack()
  try {
    const plugins = await loadConfiguredPlugins(config, path)
    const datastore = await openPostgres(config, services, resources)
    const options = { ...datastore.options, poolSize: 2, queryTimeoutMs: statementLimitMs }
    const database = resources.use('database', new Database(options, { logger }))
    await requirePostgres15(database.primary)
    await requireChosenDatabase(config, database)
    const requireKey = () => database.sealing.requireKey()
    const migrate: DatastoreSchema['migrate'] = async (report, importedKeyId) => {
      await requireKey()
      await migrateDatastore(database, plugins, services, report, undefined, importedKeyId)
    }
    return await use({
      description: datastore.description,
      database,
      list: () => listMigrations(database.primary, migrationModules(plugins)),
      requireKey,
      migrate,
      migrateWithoutSilentNodes: (report, confirm) =>
        migrate(report).catch(async (error) => {
          if (!(error instanceof OlderNodesRegistered && error.nodes.every((node) => node.isSilent)))
            throw error
          const names = error.nodes.map(({ name }) => name)
          await confirm(names)
          await removeSilentNodes(database.ungated, names)
          await migrate(report)
        }),
      importIfDue: (report) => importIfDue(database, config, { plugins, services, report }),
      reportKongTables: async (report) => {
        if (!(await isImportDue(database, config))) await reportKongTables(database, { services, report })
      },
      agree: () => approveDatastore(database),
      initializeCluster: async () => {
        const { openCopyDetector } = await import('../node/host/cluster-marker-file.ts')
        await openCopyDetector(config, database, datastore.description, services).separateCopy()
      },
      index: async (report) => {
        const onBuilding = (name: string) => report(`Building the index ${name}; writes are not blocked`)
        const outcome = await buildLogIndexes(database, { clock: systemClock, onBuilding })
        if (outcome === 'busy')
          report('Another session is working on the change log; the nodes will finish building its indexes')
      },
      reset: (report) =>
        resetDatabase(database.primary, systemClock, {
          blocked: (session) =>
            report(`Waiting for session ${session}, which is locking tables that must be dropped`),
          locked: (session) => report(`Waiting for session ${session}, which holds the migration lock`),
        }),
      configuration: async () => {
        const { openConfiguration } = await import('../node/host/stored-configuration.ts')
        await requireKey()
        return openConfiguration(database, plugins, services)
      },
    })
  } finally {
    await resources.release()
  }
}
