// Divides the memory that a node may use. The sizes here are the defaults of the settings, and the bounds
// that have no setting. What a guard remembers is not among them: counts of limits and Lua keep their sizes.
import { totalmem } from 'node:os'
import { groupMemoryBytes } from '../base/os/group-limits.ts'
import type { ConfigIssue } from './errors.ts'

const mb = 2 ** 20

/** The pages of the program that are in use, and the system's part of the sockets. */
export const programBytes = 40 * mb
/** The main thread and that of the local copy, with the program. */
const nodeBytes = 80 * mb + programBytes
/** A busy worker, without cached entries and bodies. */
const workerBytes = 55 * mb
const embeddedPostgresBytes = 40 * mb
/** A WebSocket or a request, with its two sockets. An idle connection takes less. */
const connectionBytes = { plain: 24 * 1024, tls: 64 * 1024 }

/** With its part of the caches and bodies, each worker then fits. */
const bytesPerDefaultWorker = 170 * mb

/** As Kong's `mem_cache_size`. */
const cacheMbMax = 128
const cacheMbMin = 8
/** The caches share the memory beyond this, which a busy node with some connections takes without them. */
const uncachedMb = 192

/** Returns the limit of this process, or infinity. */
export function memoryLimit(): number {
  // Node knows `ulimit`, but only the innermost control group. It reports 0 or a huge number for no limit.
  const bytes = Math.min(process.constrainedMemory() || Number.POSITIVE_INFINITY, groupMemoryBytes())
  return bytes < totalmem() ? bytes : Number.POSITIVE_INFINITY
}

/** Returns the limit, or else the memory of the machine. */
export function usableMemory(limitBytes = memoryLimit()): number {
  return Math.min(limitBytes, totalmem())
}

/** Returns the anonymous memory beyond which a node must collect its garbage earlier. */
export function tightBytes(limitBytes: number): number {
  return limitBytes - programBytes - Math.max(48 * mb, limitBytes / 8)
}

export function workersWithin(limitBytes: number): number {
  return Math.max(1, Math.floor(limitBytes / bytesPerDefaultWorker))
}

/** Returns the size in MB of the cache of entities, and of that of responses. */
export function defaultCacheMb(limitBytes: number): number {
  return Math.max(cacheMbMin, Math.min(cacheMbMax, Math.floor((limitBytes / mb - uncachedMb) / 6)))
}

/** Returns the part of their full size that caches without a setting have, from 1/16 to 1. */
export function cacheShare(limitBytes = memoryLimit()): number {
  return defaultCacheMb(limitBytes) / cacheMbMax
}

/**
 * Returns the client connections of each worker. The caches are left out, since they would take connections
 * from the many nodes that never fill them.
 */
export function connectionsWithin(limitBytes: number, workers: number, kind: 'plain' | 'tls'): number {
  const bytes = Math.max(limitBytes - nodeBytes - workers * workerBytes, limitBytes / 8)
  return Math.floor(bytes / connectionBytes[kind] / workers)
}

/**
 * Returns the connections that a worker may accept beyond `connectionsMax`. In a flood all of them can be in
 * a TLS handshake. The minimum lets newcomers in while others make room.
 */
export function reserveWithin(limitBytes: number, workers: number, connectionsMax: number): number {
  const left = connectionsWithin(limitBytes, workers, 'tls') - connectionsMax
  return Math.max(Math.ceil(connectionsMax / 4), left)
}

/**
 * Returns the bytes for each worker: a quarter of the memory beyond that of a node under load, since a body
 * that is joined, changed and collected late takes up to three times its size. The minimum holds one body of
 * the default `proxy.held_body_max`, and its changed copy.
 */
export function defaultBodyBudget(workers: number, memoryBytes: number): number {
  return Math.max(16, Math.floor((memoryBytes - 384 * mb) / 4 / workers / mb)) * mb
}

/**
 * Returns the size in MB of each of a thread's two semi-spaces. V8's own choice is 1 MB in a small container,
 * where collections then take half of the CPU time, and 64 MB on a large machine, which hold mostly garbage.
 */
export function semiSpaceMb(limitBytes = memoryLimit()): number {
  return limitBytes < 2 * bytesPerDefaultWorker ? 4 : 8
}

/**
 * Returns the bytes of bodies beyond a worker's budget that may wait for the disk. One turn of the event loop
 * can read 64 MB, so even a fast disk falls that far behind.
 */
export function diskBacklogBytes(limitBytes = memoryLimit()): number {
  return Math.min(64 * mb, limitBytes / 16)
}

/** Returns the bytes of changes that may wait for the disk of the local copy. */
export function copyQueueBytes(limitBytes = memoryLimit()): number {
  return Math.min(256 * mb, limitBytes / 4)
}

interface Sizes {
  readonly workers: number
  readonly memory_cache_size: number
  readonly 'proxy.response_cache_size': number
  readonly 'proxy.body_budget': number
  readonly 'proxy.connections_max': number
}

/** Warns if the threads cannot fit beside full caches and bodies, or beside all connections. */
export function memoryWarnings(sizes: Sizes, isEmbedded: boolean, limitBytes: number): ConfigIssue[] {
  const { workers, 'proxy.connections_max': connections } = sizes
  const parts = Object.entries({
    'the node': nodeBytes,
    'the embedded Postgres': isEmbedded ? embeddedPostgresBytes : 0,
    workers: workers * workerBytes,
    memory_cache_size: sizes.memory_cache_size * mb,
    'proxy.response_cache_size': sizes['proxy.response_cache_size'] * mb,
    'proxy.body_budget': workers * sizes['proxy.body_budget'],
  }).filter(([, bytes]) => bytes > 0)
  const inMb = (bytes: number) => Math.ceil(bytes / mb)
  const neededBytes = parts.reduce((sum, [, bytes]) => sum + bytes, 0)
  const limit = `the memory is limited to ${inMb(limitBytes)} MB`
  const room = connectionsWithin(limitBytes, workers, 'plain')
  const warnings: ConfigIssue[] = []
  if (neededBytes > limitBytes)
    warnings.push({
      property: 'workers',
      reason: `${limit}, and a busy node can take ${inMb(neededBytes)}: ${parts.map(([name, bytes]) => `${inMb(bytes)} for ${name}`).join(', ')}`,
      remedy: 'raise the limit, or lower these settings; otherwise the system may kill the node',
    })
  if (connections > room)
    warnings.push({
      property: 'proxy.connections_max',
      reason: `${connections} may be too many: ${limit}, which leaves room for ${room} in each worker`,
      remedy: `raise the limit, or set proxy.connections_max to ${room}`,
    })
  return warnings
}
