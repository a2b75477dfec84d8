// The ports of the local cluster that the README and the guides refer to.
import type { Role } from './local-node.ts'

const proxy = { TROOP_PROXY_LISTEN: 8000, TROOP_PROXY_LISTEN_SSL: 8443 }
const adminAndPeers = { TROOP_ADMIN_API_LISTEN: 8001, TROOP_ADMIN_LISTEN: 8002, TROOP_CLUSTER_LISTEN: 7946 }
const control = { TROOP_CLUSTER_LISTEN_RPC: 7373 }

/** A control plane has no proxy, and a data plane has no port for people or other nodes. */
const firstNodePorts: Readonly<Record<Role, Readonly<Record<string, number>>>> = {
  traditional: { ...proxy, ...adminAndPeers, ...control },
  control_plane: { ...adminAndPeers, ...control, TROOP_CLUSTER_DATA_PLANE_LISTEN: 8005 },
  data_plane: { ...proxy, ...control },
}

/** Returns a node's ports by environment variable. Each node after the first adds 10. */
export function defaultPorts(number: number, role: Role): Record<string, number> {
  const ports = Object.entries(firstNodePorts[role])
  return Object.fromEntries(ports.map(([variable, port]) => [variable, port + 10 * (number - 1)]))
}
