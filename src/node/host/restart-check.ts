// Finds out whether a node could start again, before `troop restart` stops it.
import { CleanupStack } from '../../base/cleanup-stack.ts'
import { systemClock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { Keyring } from '../../base/keyring.ts'
import { silentLogger } from '../../base/logs/logger.ts'
import { systemRandom } from '../../base/random.ts'
import {
  clusterOf,
  findStartBlocker,
  noReceiptReason,
  type Receipt,
} from '../../catalog/local-copy/receipt.ts'
import { readReceipt } from '../../catalog/local-copy/receipt-file.ts'
import { Database } from '../../datastore/postgres/database.ts'
import { asWriteOutage, type GateUser } from '../../datastore/postgres/gate.ts'
import { inspect } from '../../datastore/postgres/inspection.ts'
import {
  neededMigrations,
  ownModules,
  refuseOlderNodes,
  requirePostgres15,
} from '../../datastore/postgres/migrate.ts'
import { requireKey } from '../../datastore/postgres/sealing.ts'
import { RemoteCalls } from '../../hybrid/remote-calls.ts'
import { requireRemoteSchema } from '../../hybrid/remote-datastore.ts'
import { type Config, type LoadedConfig, runsEmbedded } from '../../settings/config.ts'
import { readCopyId } from '../control/token.ts'
import { applicantOf, fingerprintOf, keepsCopy } from './applicant.ts'
import { describeControlPlanes, openPostgres, requireChosenDatabase } from './datastore.ts'
import { withCopyBlocker } from './errors.ts'
import { parseLinkSources, readLinkSources } from './link-trust.ts'
import { hasOwnConfiguration } from './own-configuration.ts'
import { loadUsablePlugins } from './plugins.ts'
import { requiredListeners, requirePermittedPorts } from './ports.ts'
import { createUplink } from './uplink-options.ts'
import { prepareWorkingDir, workingDirAt } from './working-dir.ts'

/** Tests the datastore as startup would, and changes nothing. */
interface DatastoreCheck {
  readonly description: string
  readonly run: () => Promise<void>
}

const services = { clock: systemClock, random: systemRandom, logger: silentLogger }

/**
 * @param activeKey  the id of the key that the running node uses
 * @param wouldPause  queries whether the running node would stay registered when it stops, and so keep its
 *   lease
 * @throws the error with which a start would fail: the disk is full, a port is forbidden, a key is missing,
 *   or neither Postgres nor the local copy permits a start
 */
export async function requireRestartable(
  loaded: LoadedConfig,
  activeKey: string | undefined,
  wouldPause: () => Promise<boolean>,
): Promise<void> {
  const { config } = loaded
  await prepareWorkingDir(config.working_dir, systemRandom)
  // A supervisor may have given the running node permission to open low ports, which its user lacks.
  await requirePermittedPorts(requiredListeners(config))
  // The running node may have the last instance of a key that was removed from the settings.
  const keyring = new Keyring(config.keyring_keys)
  requireKey(keyring, activeKey ?? null)
  // The embedded Postgres starts with the node.
  if (runsEmbedded(config)) return
  const { receiptFile, controlFile } = workingDirAt(config.working_dir)
  const receipt = await readReceipt(receiptFile, await readCopyId(controlFile), keyring).catch(
    () => undefined,
  )
  const gateUser = {
    heldCluster: async () => ((await hasOwnConfiguration(config)) ? undefined : clusterOf(receipt)),
    onRestored: () => undefined,
    onKeyMissing: async () => undefined,
  }
  const resources = new CleanupStack()
  const check =
    config.role === 'data_plane'
      ? await tryControlPlane(config, gateUser, resources)
      : await tryPostgres(config, gateUser, resources, receipt?.registration.name)
  try {
    await check.run()
  } catch (thrown) {
    const error = asWriteOutage(thrown) ?? thrown
    if (codeOf(error) !== 'datastore-away' || !keepsCopy(config)) throw error
    const blocker = receipt
      ? await findRestartBlocker(loaded, check.description, receipt, await wouldPause())
      : noReceiptReason
    if (blocker) throw withCopyBlocker(error, blocker)
  } finally {
    await resources.release()
  }
}

async function tryPostgres(
  config: Config,
  gateUser: GateUser,
  resources: CleanupStack,
  ownName: string | undefined,
): Promise<DatastoreCheck> {
  const { options, description } = await openPostgres(config, services, resources)
  const database = resources.use('database', new Database({ ...options, poolSize: 1 }, services))
  database.gate.attach(gateUser)
  return {
    description,
    run: () => requireChosenDatabase(config, database).then(() => requireUsable(database, ownName)),
  }
}

async function tryControlPlane(
  config: Config,
  gateUser: GateUser,
  resources: CleanupStack,
): Promise<DatastoreCheck> {
  const { trust } = await parseLinkSources(await readLinkSources(config))
  const { uplink } = createUplink(config, trust, services)
  resources.use('link', uplink).start()
  const calls = new RemoteCalls(uplink, new Keyring(config.keyring_keys))
  calls.gate.attach(gateUser)
  const run = () => requireRemoteSchema(calls, neededMigrations(ownModules))
  return { description: describeControlPlanes(config), run }
}

/**
 * Runs the database checks of startup, without the migrations.
 * @throws {DatastoreAway} {PostgresTooOld} {OlderNodesRegistered}
 */
async function requireUsable(database: Database, ownName: string | undefined): Promise<void> {
  await requirePostgres15(database.ungated)
  const inspection = await inspect(database.ungated, neededMigrations(ownModules))
  await database.gate.requireMigratable(inspection)
  if (inspection.flaw?.kind === 'outdated') await refuseOlderNodes(database.ungated, ownName)
  if (inspection.flaw) return
  await database.requireWritable()
}

async function findRestartBlocker(
  { config, path }: LoadedConfig,
  datastore: string,
  receipt: Receipt,
  keepsLease: boolean,
): Promise<string | undefined> {
  const { plugins } = await loadUsablePlugins(config, path)
  const applicant = {
    ...(await applicantOf(config)),
    circumstances: fingerprintOf(config, datastore, plugins),
  }
  const blocker = findStartBlocker(receipt, applicant, systemClock.now())
  if (blocker || keepsLease || applicant.mode === 'always') return blocker
  const reached = config.role === 'data_plane' ? 'a control plane' : 'Postgres'
  return `the running node can reach ${reached}, so it would leave the cluster`
}
