// Finds out whether a node could start again, before `troop restart` stops it.
import { CleanupStack } from '../../base/cleanup-stack.ts'
import { systemClock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { Keyring } from '../../base/keyring.ts'
import { silentLogger } from '../../base/logs/logger.ts'
import { systemRandom } from '../../base/random.ts'
import { clusterOf, findObstacle, noReceipt, type Receipt } from '../../catalog/local-copy/receipt.ts'
import { readReceipt } from '../../catalog/local-copy/receipt-file.ts'
import { Database } from '../../datastore/postgres/database.ts'
import { asRefusalOfWrites } from '../../datastore/postgres/gate.ts'
import { inspect } from '../../datastore/postgres/inspection.ts'
import { neededMigrations, ownModules, requirePostgres15 } from '../../datastore/postgres/migrate.ts'
import { requireKey } from '../../datastore/postgres/sealing.ts'
import type { LoadedConfig } from '../../settings/config.ts'
import { readCopyId } from '../control/token.ts'
import { applicantOf, circumstancesOf, keepsCopy } from './applicant.ts'
import { type Datastore, openDatastore } from './datastore.ts'
import { withObstacle } from './errors.ts'
import { bringsConfiguration } from './own-configuration.ts'
import { loadUsablePlugins, pluginVersions } from './plugins.ts'
import { prepareWorkingDir, workingDirAt } from './working-dir.ts'

/**
 * @param activeKey  the id of the key that the running node uses
 * @param wouldPause  asks the running node whether it would keep its lease
 * @throws the error with which a start would fail: the disk is full, a key is missing, or neither Postgres
 *   nor the local copy permits one
 */
export async function requireRestartable(
  loaded: LoadedConfig,
  activeKey: string | undefined,
  wouldPause: () => Promise<boolean>,
): Promise<void> {
  const { config } = loaded
  await prepareWorkingDir(config.working_dir, systemRandom)
  // The running node may have the last instance of a key that was removed from the settings.
  requireKey(new Keyring(config.keyring_keys), activeKey ?? null)
  // The embedded Postgres starts with the node.
  if (config.database === undefined) return
  const services = { clock: systemClock, random: systemRandom, logger: silentLogger }
  const datastore = await openDatastore(config, services, new CleanupStack())
  const { receiptFile, controlFile } = workingDirAt(config.working_dir)
  const database = new Database({ ...datastore.options, poolSize: 1 }, services)
  const copyId = await readCopyId(controlFile)
  const receipt = await readReceipt(receiptFile, copyId, database.keyring).catch(() => undefined)
  database.gate.attach({
    heldCluster: async () => ((await bringsConfiguration(config)) ? undefined : clusterOf(receipt)),
    onMended: () => undefined,
  })
  try {
    await requireUsable(database)
  } catch (thrown) {
    const error = asRefusalOfWrites(thrown) ?? thrown
    if (codeOf(error) !== 'datastore-away' || !keepsCopy(config)) throw error
    const obstacle = receipt
      ? await findRestartObstacle(loaded, datastore, receipt, await wouldPause())
      : noReceipt
    if (obstacle) throw withObstacle(error, obstacle)
  } finally {
    await database.stop()
  }
}

/**
 * The tests of a start, without its migrations.
 * @throws {DatastoreAway} {PostgresTooOld}
 */
async function requireUsable(database: Database): Promise<void> {
  await requirePostgres15(database.ungated)
  const inspection = await inspect(database.ungated, neededMigrations(ownModules))
  await database.gate.requireMigratable(inspection)
  if (inspection.flaw) return
  await database.requireWritable()
}

async function findRestartObstacle(
  { config, path }: LoadedConfig,
  datastore: Datastore,
  receipt: Receipt,
  keepsLease: boolean,
): Promise<string | undefined> {
  const versions = await pluginVersions(config.custom_plugins, path)
  const { plugins } = await loadUsablePlugins(config.custom_plugins, path, versions)
  const applicant = { ...(await applicantOf(config)), circumstances: circumstancesOf(datastore, plugins) }
  const obstacle = findObstacle(receipt, applicant, systemClock.now())
  if (obstacle || keepsLease || applicant.mode === 'always') return obstacle
  return 'the running node reaches Postgres, so it would leave the cluster'
}
