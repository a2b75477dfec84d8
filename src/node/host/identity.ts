// The name and the address under which a node registers, and its zone.
import { hostname, networkInterfaces } from 'node:os'
import type { Logger } from '../../base/logs/logger.ts'
import { formatAddress } from '../../base/net/address.ts'
import { type Zones, zoneFinder } from '../../base/net/zones.ts'
import { hostOf, lineageOf } from '../../base/node-name.ts'
import { packageVersion } from '../../base/os/version.ts'
import { systemRandom } from '../../base/random.ts'
import { advertisedAddress } from '../../cluster/membership/advertised.ts'
import { dataPlaneMarker, isDataPlane } from '../../cluster/membership/member.ts'
import type { NodeIdentity } from '../../cluster/membership/registry.ts'
import type { Config } from '../../settings/config.ts'
import { readName, replaceName, workingDirAt } from './working-dir.ts'

type NameSettings = Pick<Config, 'role' | 'working_dir'>

/**
 * Gives the node a name if it has no valid stored name.
 * @param port  bound port for other nodes
 */
export async function identify(
  config: Config,
  port: number,
  report: (line: string) => void,
  logger: Logger,
): Promise<NodeIdentity> {
  const runsAsDataPlane = config.role === 'data_plane'
  // No node dials a data plane, so its address has no port, and only shows operators where it runs.
  const address = runsAsDataPlane
    ? findAdvertised(config).address.host
    : advertise(config, port, report, logger)
  const rejectsWhenStale = config['cluster.on_stale'] === 'refuse'
  return {
    name: (await readOwnName(config)) ?? (await rename(config, address)),
    address,
    version: packageVersion(),
    ttlSeconds: Math.round(config['cluster.ttl_on_failure']),
    refusesAfterMs: rejectsWhenStale ? (config['cluster.max_staleness'] ?? null) : null,
  }
}

export async function readOwnName({ role, working_dir }: NameSettings): Promise<string | undefined> {
  return ownName(await readName(workingDirAt(working_dir).nameFile), role, hostname())
}

/**
 * Returns the stored name, unless it was generated for another role or on another host name. The machine that
 * generated it may still serve under it, even if it is unreachable, and writes must keep waiting for that
 * machine.
 */
export function ownName(name: string | undefined, role: Config['role'], host: string): string | undefined {
  if (name === undefined || isDataPlane(name) !== (role === 'data_plane')) return undefined
  return hostOf(name) === hostInName(role, host) ? name : undefined
}

/** Stores and returns a new name. */
export async function rename(config: NameSettings, address: string): Promise<string> {
  const { nameFile } = workingDirAt(config.working_dir)
  // The lineage is a random suffix that all successive names of one working directory share.
  const lineage = lineageOf((await readName(nameFile)) ?? '') ?? systemRandom.hex(8)
  const location = config.role === 'data_plane' ? dataPlaneMarker : address
  const host = hostInName(config.role, hostname())
  return replaceName(nameFile, `${host}_${location}_${systemRandom.hex(8)}${lineage}`, systemRandom)
}

export function findAdvertised(
  config: Config,
  port = config.cluster_listen.port,
): ReturnType<typeof advertisedAddress> {
  const listen = { ...config.cluster_listen, port }
  return advertisedAddress(config['cluster.advertise'], listen, networkInterfaces())
}

export function findZones(config: Config): Zones {
  const ofAddress = zoneFinder(config.zones ?? {})
  return { own: config.zone || (config.zones && ofAddress(findAdvertised(config).address.host)), ofAddress }
}

function advertise(config: Config, port: number, report: (line: string) => void, logger: Logger): string {
  const found = findAdvertised(config, port)
  const address = formatAddress(found.address)
  if (found.localOnly)
    report(`no address other than ${found.address.host} was found; set one with cluster.advertise`)
  if (found.interface !== undefined) {
    const fields = { address, interface: found.interface, setting: 'cluster.advertise' }
    logger.info('advertising the first address of this machine', fields)
  }
  return address
}

/** Control planes reject other characters in the name of a data plane (hybrid/calls.ts). */
function hostInName(role: Config['role'], host: string): string {
  return role === 'data_plane' ? host.replace(/[^\w.-]/g, '-') : host
}
