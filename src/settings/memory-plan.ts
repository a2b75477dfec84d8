// Divides the memory that a node may use. The sizes here are the defaults of the settings, and the limits
// that have no setting. State that enforces something is not scaled here: rate limit counters and Lua state
// keep their sizes.

import { memoryLimit, usableMemory } from '../base/os/container-memory.ts'
import type { PressureThresholds } from '../base/threads/memory-pressure.ts'
import type { ConfigIssue } from './errors.ts'
import { dictionarySizes, grantedShare } from './shared-dicts.ts'

const mb = 2 ** 20

/** The resident pages of the executable, plus headroom for growth between two measurements. */
const programBytes = 40 * mb
/**
 * The main thread and the thread that writes the local copy (the on-disk replica of the configuration), plus
 * the executable.
 */
const nodeBytes = 80 * mb + programBytes
/** A busy worker, without cached entries and bodies. */
const workerBytes = 55 * mb
const embeddedPostgresBytes = 40 * mb

/**
 * By default, a node starts one worker for this much memory. That covers the worker's share of the caches and
 * buffered bodies.
 */
const bytesPerDefaultWorker = 170 * mb

/** The same as the default of Kong's `mem_cache_size`. */
const cacheMbMax = 128
const cacheMbMin = 8
/**
 * The memory that a busy node with some connections needs without caches. The caches are sized from the
 * memory above this.
 */
const uncachedMb = 192

/**
 * Without a limit, the thresholds follow the memory of the machine.
 * @param otherBytes  the part of the limit that other programs hold
 */
export function pressureThresholds(limitBytes: number, otherBytes = 0): PressureThresholds {
  const usableBytes = usableMemory(limitBytes)
  // The margins scale with the memory available to this node, which can be a small part of a shared cgroup,
  // such as a systemd slice.
  const scaleBytes = Math.min(usableBytes, 2 * (usableBytes - otherBytes))
  const marginBytes = Math.max(programBytes, scaleBytes / 32)
  const critical = usableBytes - marginBytes
  const reserveBytes = Math.max(10 * mb, scaleBytes / 40)
  return {
    moderate: critical - Math.max(48 * mb, scaleBytes / 8),
    high: critical - 2 * reserveBytes,
    severe: critical - reserveBytes,
    critical,
    extreme: critical + marginBytes / 4,
    // The kernel can drop the program's pages for a moment, so a job may use most of the margin.
    ceiling: usableBytes - 0.4 * marginBytes,
    writerCeiling: usableBytes - 0.2 * marginBytes,
  }
}

export function workersWithin(limitBytes: number): number {
  return Math.max(1, Math.floor(limitBytes / bytesPerDefaultWorker))
}

/** Returns the size in MB of the cache of entities, and of that of responses. */
export function defaultCacheMb(limitBytes: number): number {
  return Math.max(cacheMbMin, Math.min(cacheMbMax, Math.floor((limitBytes / mb - uncachedMb) / 6)))
}

/** Returns the scale factor for caches that have no size setting, from 1/16 to 1. */
export function cacheShare(limitBytes = memoryLimit()): number {
  return defaultCacheMb(limitBytes) / cacheMbMax
}

/**
 * Returns each worker's budget for buffered bodies, in bytes: a quarter of the memory beyond that of a node
 * under load, since a body that is concatenated, transformed and garbage collected late takes up to three
 * times its size. The minimum holds one body of the default `proxy.held_body_max`, and its changed copy.
 */
export function defaultBodyBudget(workers: number, memoryBytes: number): number {
  return Math.max(16, Math.floor((memoryBytes - 384 * mb) / 4 / workers / mb)) * mb
}

/**
 * Returns the size in MB of each of a thread's two semi-spaces. V8's own choice is 1 MB in a small container,
 * where collections then take half of the CPU time, and 64 MB on a large machine, where they hold mostly
 * garbage.
 */
export function semiSpaceMb(limitBytes = memoryLimit()): number {
  return limitBytes < 2 * bytesPerDefaultWorker ? 4 : 8
}

/** Returns the bytes of changes that may be queued for writing to the local copy. */
export function copyQueueBytes(limitBytes = memoryLimit()): number {
  return Math.min(256 * mb, limitBytes / 4)
}

interface Sizes {
  readonly workers: number
  readonly memory_cache_size: number
  readonly 'proxy.response_cache_size': number
  readonly 'proxy.body_budget': number
  readonly 'lua.shared_dicts'?: readonly string[]
}

/** Warns if the Lua shared dictionaries get less than their declared size. */
export function dictionaryWarnings(entries: readonly string[], limitBytes: number): ConfigIssue[] {
  const share = grantedShare(entries, limitBytes)
  const reason = `the sizes are too large, so each dictionary gets ${Math.floor(100 * share)}% of its size`
  return share < 1
    ? [{ property: 'lua.shared_dicts', reason, remedy: 'lower the sizes, or raise the memory limit' }]
    : []
}

/** Warns if a worker's budget cannot hold one body of the largest size, and its changed copy. */
export function heldBodyWarnings(
  sizes: Readonly<Record<'proxy.held_body_max' | 'proxy.body_budget', number>>,
): ConfigIssue[] {
  const { 'proxy.held_body_max': bodyBytes, 'proxy.body_budget': budgetBytes } = sizes
  if (2 * bodyBytes <= budgetBytes) return []
  const reason = `each worker has only ${Math.floor(budgetBytes / mb)} MB for bodies, so the largest ones may be rejected`
  return [{ property: 'proxy.held_body_max', reason, remedy: 'raise the memory limit, or use fewer workers' }]
}

/** Warns if the threads do not fit into memory together with full caches and body buffers. */
export function memoryWarnings(sizes: Sizes, isEmbedded: boolean, limitBytes: number): ConfigIssue[] {
  const { workers } = sizes
  const parts = Object.entries({
    'the node': nodeBytes,
    'the embedded Postgres': isEmbedded ? embeddedPostgresBytes : 0,
    workers: workers * workerBytes,
    memory_cache_size: sizes.memory_cache_size * mb,
    'proxy.response_cache_size': sizes['proxy.response_cache_size'] * mb,
    'lua.shared_dicts': dictionarySizes(sizes['lua.shared_dicts'] ?? [], limitBytes)
      .values()
      .reduce((sum, bytes) => sum + bytes, 0),
    'proxy.body_budget': workers * sizes['proxy.body_budget'],
  }).filter(([, bytes]) => bytes > 0)
  const inMb = (bytes: number) => Math.ceil(bytes / mb)
  const neededBytes = parts.reduce((sum, [, bytes]) => sum + bytes, 0)
  if (neededBytes <= limitBytes) return []
  const list = parts.map(([name, bytes]) => `${inMb(bytes)} for ${name}`).join(', ')
  return [
    {
      property: 'workers',
      reason:
        `memory is limited to ${inMb(limitBytes)} MB, but a busy node can use ${inMb(neededBytes)}: ` +
        `${list}`,
      remedy: 'raise the limit, or lower these settings; otherwise the system may kill the node',
    },
  ]
}
