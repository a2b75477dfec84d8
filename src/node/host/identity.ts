// The name and the address under which a node registers.
import { hostname, networkInterfaces } from 'node:os'
import type { Logger } from '../../base/logs/logger.ts'
import { formatAddress } from '../../base/net/address.ts'
import { packageVersion } from '../../base/os/version.ts'
import { systemRandom } from '../../base/random.ts'
import { advertisedAddress } from '../../cluster/membership/advertised.ts'
import { dataPlaneMark, isDataPlane } from '../../cluster/membership/member.ts'
import type { NodeIdentity } from '../../cluster/membership/registry.ts'
import type { Config } from '../../settings/config.ts'
import { loadOrCreateName, replaceName, workingDirAt } from './working-dir.ts'

/**
 * Gives the node a name if it has none, or one of another role.
 * @param port  bound port for other nodes
 */
export async function identify(
  config: Config,
  port: number,
  report: (line: string) => void,
  logger: Logger,
): Promise<NodeIdentity> {
  const isCarried = config.role === 'data_plane'
  // No node dials a data plane, so its address has no port, and only tells people where it runs.
  const address = isCarried ? findAdvertised(config).address.host : advertise(config, port, report, logger)
  const { nameFile } = workingDirAt(config.working_dir)
  const stored = await loadOrCreateName(nameFile, newNodeName(config, address), systemRandom)
  const refuses = config['cluster.on_stale'] === 'refuse'
  return {
    name: isDataPlane(stored) === isCarried ? stored : await rename(config, address),
    address,
    version: packageVersion(),
    ttlSeconds: Math.round(config['cluster.ttl_on_failure']),
    refusesAfterMs: refuses ? (config['cluster.max_staleness'] ?? null) : null,
  }
}

/** Stores and returns a new name. */
export function rename(config: Config, address: string): Promise<string> {
  return replaceName(workingDirAt(config.working_dir).nameFile, newNodeName(config, address), systemRandom)
}

export function findAdvertised(
  config: Config,
  port = config.cluster_listen.port,
): ReturnType<typeof advertisedAddress> {
  const listen = { ...config.cluster_listen, port }
  return advertisedAddress(config['cluster.advertise'], listen, networkInterfaces())
}

function advertise(config: Config, port: number, report: (line: string) => void, logger: Logger): string {
  const found = findAdvertised(config, port)
  const address = formatAddress(found.address)
  if (found.localOnly) report(`no address but ${found.address.host} was found; cluster.advertise sets one`)
  if (found.interface !== undefined) {
    const fields = { address, interface: found.interface, setting: 'cluster.advertise' }
    logger.info('advertising the first address of this machine', fields)
  }
  return address
}

/** `<host>_<advertised address>_<id>`, or `<host>_data-plane_<id>`. */
function newNodeName({ role }: Config, advertised: string): string {
  const id = systemRandom.hex(16)
  if (role !== 'data_plane') return `${hostname()}_${advertised}_${id}`
  // Control planes refuse other characters (hybrid/calls.ts).
  return `${hostname().replace(/[^\w.-]/g, '-')}_${dataPlaneMark}_${id}`
}
