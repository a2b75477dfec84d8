// Divides the file descriptors of a process. Each client connection needs two, one of them for the upstream.
// The node needs the rest for the datastore, other nodes, the Admin API and files.

/** With more connections, CPU time runs out before descriptors do. */
export const defaultConnectionsMax = 16_384

/** A node with capacity for fewer connections in total logs a warning. */
export const lowConnectionsThreshold = 1024

/** Twice the system's usual backlog. A connection in the reserve takes about 10 KB. */
const reserveMax = 8192

/**
 * Number of connections that a worker accepts beyond `connectionsMax`, until other connections have been
 * evicted. Few of these connections need a descriptor for an upstream. If no descriptors are unused, an
 * eighth of the limit comes from the node's own descriptors.
 * @param capacity  the result of `connectionCapacityFor`
 */
export function reserveForConnections(capacity: number, connectionsMax: number): number {
  return Math.min(reserveMax, Math.max(Math.ceil(connectionsMax / 8), 2 * (capacity - connectionsMax)))
}

/**
 * Returns how many client connections per worker the file descriptor limit allows.
 * @param filesMax  undefined if the limit is unknown or unlimited
 */
export function connectionCapacityFor(
  filesMax: number | undefined,
  workers: number,
  poolSize: number,
): number {
  if (filesMax === undefined) return Number.POSITIVE_INFINITY
  // The node itself keeps a quarter, or the minimum that it needs to run.
  const reserve = Math.max(Math.ceil(filesMax / 4), 64 + 8 * workers + poolSize)
  return Math.max(1, Math.floor((filesMax - reserve) / 2 / workers))
}
