// The limits of a container or a systemd unit, and its memory use, from its control group on Linux. See
// https://docs.kernel.org/admin-guide/cgroup-v2.html and
// https://docs.kernel.org/admin-guide/cgroup-v1/memory.html
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { codeOf } from '../errors.ts'

const groups = '/sys/fs/cgroup'

export interface MemoryGroup {
  readonly dir: string
  readonly version: 1 | 2
  readonly limitBytes: number
}

/** The memory of all processes in a group that the kernel cannot reclaim. */
export interface GroupUse {
  /** Includes `sharedBytes` and `socketBytes`. */
  readonly bytes: number
  /** Shared memory, and files on a tmpfs. */
  readonly sharedBytes: number
  /** Version 1 reports 0 unless socket buffers have a limit of their own. */
  readonly socketBytes: number
  /**
   * Version 1 does not separate the kernel's own memory from caches that it can reclaim. It leaves both out
   * of `bytes`, and reports their sum here.
   */
  readonly kernelBytesMax?: number
}

/**
 * Returns the limit in cores, e.g. 0.5, or undefined if there is no limit or it is unknown.
 * @param root  the cgroup directory; in a container it is the container's own group
 */
export function cpuLimit(root = groups): number | undefined {
  const read = (name: string) => readOrEmpty(join(root, name))
  // Without a limit, the quota is `max` in version 2 and -1 in version 1.
  const text = read('cpu.max') || `${read('cpu/cpu.cfs_quota_us')} ${read('cpu/cpu.cfs_period_us')}`
  const [, quota, period] = /^(\d+) (\d+)$/.exec(text) ?? []
  return quota === undefined ? undefined : Number(quota) / Number(period)
}

/**
 * Returns this process's group and its parents, such as a systemd slice. The limit of a group that has no
 * limit is infinity or a huge number.
 * @throws if the process has run out of file descriptors
 */
export function memoryGroups(root = groups, membership = readOrEmpty('/proc/self/cgroup')): MemoryGroup[] {
  const [, version1] = /^\d+:memory:(.*)$/m.exec(membership) ?? []
  const [, version2 = '/'] = /^0::(.*)$/m.exec(membership) ?? []
  // A container can have its own group mounted as the root, and still see the path that the host uses.
  return pathsUpFrom(version1 ?? version2).map((path) => {
    const dir = join(root, version1 === undefined ? '' : 'memory', path)
    const read = (name: string) => readOrEmpty(join(dir, `memory.${name}`))
    if (version1 === undefined) return { dir, version: 2, limitBytes: lowestOf(read('max'), read('high')) }
    const inherited = path === '/' ? inheritedLimit(dir) : ''
    return { dir, version: 1, limitBytes: lowestOf(read('limit_in_bytes'), inherited) }
  })
}

/**
 * Returns undefined if the group has no statistics, as in some sandboxes. `memory.current` is of no use here,
 * because the page cache keeps it near the limit.
 * @throws if the process has run out of file descriptors
 */
export function groupUse({ dir, version }: MemoryGroup): GroupUse | undefined {
  const statistics = readOrEmpty(join(dir, 'memory.stat'))
  const read = (name: string) => Number(new RegExp(`^${name} (\\d+)$`, 'm').exec(statistics)?.[1] ?? 0)
  const anonymousBytes = read(version === 1 ? 'total_rss' : 'anon')
  if (anonymousBytes === 0) return undefined
  const sharedBytes =
    version === 1 ? pinnedFileBytes((name) => read(`total_${name}`), 'cache') : pinnedFileBytes(read, 'file')
  if (version === 1) {
    const socketBytes = Number(readOrEmpty(join(dir, 'memory.kmem.tcp.usage_in_bytes')))
    const kernelBytesMax = Number(readOrEmpty(join(dir, 'memory.kmem.usage_in_bytes')))
    return { bytes: anonymousBytes + sharedBytes + socketBytes, sharedBytes, socketBytes, kernelBytesMax }
  }
  const socketBytes = read('sock')
  // The sum `kernel` exists since Linux 5.18.
  const kernelBytes = read('kernel')
    ? read('kernel') - read('slab_reclaimable')
    : read('kernel_stack') + read('pagetables') + read('percpu') + read('slab_unreclaimable')
  return { bytes: anonymousBytes + sharedBytes + socketBytes + kernelBytes, sharedBytes, socketBytes }
}

/**
 * Returns shared memory, and the other files that the kernel cannot evict, such as files on a ramfs.
 * `unevictable` alone would count twice both locked memory and a tmpfs with `noswap`, as Kubernetes mounts
 * it.
 * @see https://docs.kernel.org/mm/unevictable-lru.html
 */
function pinnedFileBytes(read: (name: string) => number, allFilesName: string): number {
  const unlistedBytes = read(allFilesName) - read('shmem') - read('active_file') - read('inactive_file')
  return read('shmem') + Math.min(read('unevictable'), Math.max(0, unlistedBytes))
}

/** Version 1 also reports the limit of the groups that a container cannot see. */
function inheritedLimit(group: string): string {
  // Only the true root has this file. Nothing is above it, and its statistics are slow to read.
  if (existsSync(join(group, 'release_agent'))) return ''
  return /^hierarchical_memory_limit (\d+)$/m.exec(readOrEmpty(join(group, 'memory.stat')))?.[1] ?? ''
}

function lowestOf(...limits: readonly string[]): number {
  return Math.min(...limits.filter((text) => /^\d+$/.test(text)).map(Number))
}

function pathsUpFrom(path: string): string[] {
  return dirname(path) === path ? [path] : [path, ...pathsUpFrom(dirname(path))]
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8').trim()
  } catch (error) {
    // A lack of descriptors must not be mistaken for a missing limit.
    if (codeOf(error) === 'EMFILE' || codeOf(error) === 'ENFILE') throw error
    return ''
  }
}
