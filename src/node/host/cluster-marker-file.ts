// The cluster marker file in the working directory, which records the cluster that the node found at a
// database address. cluster/membership/copied-datastore.ts uses it to distinguish a moved database from a
// cloned one.
import type { Keyring } from '../../base/keyring.ts'
import { systemRandom } from '../../base/random.ts'
import { readReceipt } from '../../catalog/local-copy/receipt-file.ts'
import {
  type ClusterMarker,
  type ClusterMarkerStorage,
  CopyDetector,
} from '../../cluster/membership/copied-datastore.ts'
import { PostgresIdentity } from '../../cluster/membership/postgres-identity.ts'
import { PostgresRegistry } from '../../cluster/membership/postgres-registry.ts'
import type { Database } from '../../datastore/postgres/database.ts'
import type { Config } from '../../settings/config.ts'
import { readCopyId } from '../control/token.ts'
import type { SystemServices } from './datastore.ts'
import { readOwnName } from './identity.ts'
import { readName, replaceName, type WorkingDir, workingDirAt } from './working-dir.ts'

type Settings = Pick<Config, 'role' | 'working_dir'>

/** @param datastore  the datastore's description */
export function openCopyDetector(
  settings: Settings,
  database: Database,
  datastore: string,
  services: SystemServices,
): CopyDetector {
  return new CopyDetector({
    ...services,
    identity: new PostgresIdentity(database),
    registry: new PostgresRegistry(database),
    markers: new ClusterMarkerFile(settings, datastore, database.keyring),
  })
}

export class ClusterMarkerFile implements ClusterMarkerStorage {
  readonly #settings: Settings
  readonly #dir: WorkingDir
  readonly #address: string
  readonly #keyring: Keyring

  /** @param datastore  the datastore's description */
  constructor(settings: Settings, datastore: string, keyring: Keyring) {
    this.#settings = settings
    this.#dir = workingDirAt(settings.working_dir)
    this.#address = addressOf(datastore)
    this.#keyring = keyring
  }

  /**
   * A directory from another host name has no valid marker: a staging machine that was cloned from production
   * may reach its own database at the same address, such as `localhost`. An unreadable directory has none
   * either.
   */
  async read(): Promise<ClusterMarker | undefined> {
    try {
      const node = await readOwnName(this.#settings)
      const cluster = (await this.#readFile()) ?? (await this.#readReceipt())
      return node && cluster ? { cluster, node } : undefined
    } catch {
      return undefined
    }
  }

  async write(cluster: string): Promise<void> {
    if ((await this.#readFile()) === cluster) return
    await replaceName(this.#dir.clusterFile, `${cluster} ${this.#address}`, systemRandom)
  }

  async #readFile(): Promise<string | undefined> {
    const [cluster, ...address] = (await readName(this.#dir.clusterFile))?.split(' ') ?? []
    return address.join(' ') === this.#address ? cluster : undefined
  }

  /**
   * A directory stored by 0.7.0 or older has no file, but the receipt of a complete copy has the same facts.
   */
  async #readReceipt(): Promise<string | undefined> {
    const { receiptFile, controlFile } = this.#dir
    const receipt = await readReceipt(receiptFile, await readCopyId(controlFile), this.#keyring)
    const hasAddress = Object.values(receipt?.circumstances ?? {})
      .map(addressOf)
      .includes(this.#address)
    return hasAddress ? receipt?.registration.credentials.id : undefined
  }
}

/** Leaves out the user, and the port of the embedded server, since neither makes it another database. */
function addressOf(description: string): string {
  return description.replace(/ user=.*?(?= schema=|$)|(?<=^embedded postgres) on port \d+/, '')
}
