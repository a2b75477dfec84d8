// Divides the file descriptors of a process. Each client connection needs two, one of them for the upstream.
// The node needs the rest for the datastore, other nodes, the Admin API and files.

/** With more connections, CPU time runs out before descriptors do. */
export const connectionsMost = 16_384

/** A node with room for fewer connections in total logs a warning. */
export const connectionsFew = 1024

/** Twice the system's usual backlog. A connection in the reserve takes about 10 KB. */
const reserveMost = 8192

/**
 * Number of connections that a worker accepts beyond `connectionsMax`, until others have made room. Few of
 * these connections need a descriptor for an upstream. If no descriptors are unused, an eighth of the limit
 * comes from the node's own descriptors.
 * @param room  the result of `roomForConnections`
 */
export function reserveForConnections(room: number, connectionsMax: number): number {
  return Math.min(reserveMost, Math.max(Math.ceil(connectionsMax / 8), 2 * (room - connectionsMax)))
}

/**
 * Number of client connections per worker.
 * @param filesMax  undefined if the limit is unknown or unlimited
 */
export function roomForConnections(filesMax: number | undefined, workers: number, poolSize: number): number {
  if (filesMax === undefined) return Number.POSITIVE_INFINITY
  // The node itself keeps a quarter, or the minimum that it needs to run.
  const reserve = Math.max(Math.ceil(filesMax / 4), 64 + 8 * workers + poolSize)
  return Math.max(1, Math.floor((filesMax - reserve) / 2 / workers))
}
