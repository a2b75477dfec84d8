// The upstreams of the tests of zones. Each has a route for HTTP, one for gRPC and one for TCP.
import type { JsonObject } from '../../../src/base/json.ts'
import { addressIn } from '../../support/network/zone-link.ts'
import { allServers, serversName, targetOf } from '../../support/node/two-zones.ts'

export const protocols = ['http', 'grpc', 'tcp'] as const
export type Protocol = (typeof protocols)[number]

/** Each algorithm has a pool of its name with health checks, and a pool `unchecked-<name>` without. */
export const algorithms = ['round-robin', 'least-connections', 'latency']
export const uncheckedPools = algorithms.map((algorithm) => `unchecked-${algorithm}`)

/** The standby is in the same zone as the nodes in ams, which must still prefer the remote primaries. */
export const standby = addressIn('ams', '9.1')

/** The time after which an unchecked pool gives up on a silent server. */
export const timeoutMs = 5000

const targets = allServers.map(targetOf)
const active = {
  type: 'tcp',
  timeout: 10,
  concurrency: 20,
  healthy: { interval: 1, successes: 1 },
  unhealthy: { interval: 1, tcp_failures: 1 },
}

const upstreams = [
  ...algorithms.map((algorithm) => ({
    name: algorithm,
    algorithm,
    healthchecks: { active },
    targets: [...targets, { ...targetOf(standby), failover: true }],
  })),
  ...algorithms.map((algorithm) => ({ name: `unchecked-${algorithm}`, algorithm, targets })),
  { name: 'named', targets: [targetOf(serversName)] },
  { name: 'sticky', algorithm: 'consistent-hashing', hash_on: 'cookie', hash_on_cookie: 'server', targets },
  { name: 'untagged', tags: [], targets },
]
const pools = upstreams.map(({ name }) => name)

/** The nodes of a zone share an address, so each kind has its own ports for TCP. */
export const firstPorts = { node: 9000, dataPlane: 9100 }

export function streamPortOf(pool: string, firstPort: number): number {
  return firstPort + pools.indexOf(pool)
}

export function streamListen(firstPort: number): string {
  return pools.map((pool) => `0.0.0.0:${streamPortOf(pool, firstPort)}`).join(', ')
}

export const poolsFile: JsonObject = {
  upstreams: upstreams.map((upstream) => ({ tags: ['prefer-same-zone'], ...upstream })),
  services: pools.flatMap((pool) => protocols.map((protocol) => serviceOf(pool, protocol))),
}

/** With one retry, a request fails unless its second attempt leaves a dead zone. */
function serviceOf(pool: string, protocol: Protocol): JsonObject {
  const name = `${protocol}.${pool}`
  const destinations = Object.values(firstPorts).map((first) => ({ port: streamPortOf(pool, first) }))
  const match = protocol === 'tcp' ? { destinations } : { paths: [`/${name}`] }
  return {
    name,
    protocol,
    host: pool,
    retries: 1,
    ...(uncheckedPools.includes(pool) && { connect_timeout: timeoutMs }),
    ...(uncheckedPools.includes(pool) && protocol === 'http' && { read_timeout: timeoutMs }),
    routes: [{ name, protocols: [protocol], ...match }],
  }
}
