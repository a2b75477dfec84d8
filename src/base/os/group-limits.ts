// The limits of a container or a unit of systemd, from its control group on Linux (cgroups(7)).
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const groups = '/sys/fs/cgroup'

/**
 * Returns the limit in cores, e.g. 0.5, or undefined if there is no limit or it is unknown.
 * @param root  the folder of control groups; in a container it is the container's own group
 */
export function cpuLimit(root = groups): number | undefined {
  const read = (name: string) => readOrEmpty(join(root, name))
  // Without a limit, the quota is `max` in version 2 and -1 in version 1.
  const text = read('cpu.max') || `${read('cpu/cpu.cfs_quota_us')} ${read('cpu/cpu.cfs_period_us')}`
  const [, quota, period] = /^(\d+) (\d+)$/.exec(text) ?? []
  return quota === undefined ? undefined : Number(quota) / Number(period)
}

/**
 * Returns the lowest limit of this process's group and its parent groups, such as a slice of systemd. Without
 * a limit, that is infinity or a huge number.
 */
export function groupMemoryBytes(root = groups, membership = readOrEmpty('/proc/self/cgroup')): number {
  const [, version1] = /^\d+:memory:(.*)$/m.exec(membership) ?? []
  const [, version2 = '/'] = /^0::(.*)$/m.exec(membership) ?? []
  // A container can have its own group mounted as the root, and still see the path that the host uses.
  const read = (name: string) =>
    pathsUpFrom(version1 ?? version2).map((path) =>
      readOrEmpty(join(root, version1 === undefined ? '' : 'memory', path, name)),
    )
  const texts =
    version1 === undefined
      ? [...read('memory.max'), ...read('memory.high')]
      : [...read('memory.limit_in_bytes'), inheritedLimit(join(root, 'memory'))]
  return Math.min(...texts.filter((text) => /^\d+$/.test(text)).map(Number))
}

/**
 * Returns a function that reads the bytes in the socket buffers of this process's group. Version 2 charges
 * them to the memory limit. Version 1 reports 0 unless they have a limit of their own.
 */
export function groupSocketBytes(root = groups, membership = readOrEmpty('/proc/self/cgroup')): () => number {
  const [, version1] = /^\d+:memory:(.*)$/m.exec(membership) ?? []
  const [, version2 = '/'] = /^0::(.*)$/m.exec(membership) ?? []
  const [folder, name, pattern] =
    version1 === undefined
      ? ['', 'memory.stat', /^sock (\d+)$/m]
      : ['memory', 'memory.kmem.tcp.usage_in_bytes', /(\d+)/]
  const file = pathsUpFrom(version1 ?? version2)
    .map((path) => join(root, folder, path, name))
    .find(existsSync)
  return () => Number((file && pattern.exec(readOrEmpty(file))?.[1]) ?? 0)
}

/** Version 1 also tells the limit of the groups that a container cannot see. */
function inheritedLimit(group: string): string {
  // Only the true root has this file. Nothing is above it, and its statistics are slow to read.
  if (existsSync(join(group, 'release_agent'))) return ''
  return /^hierarchical_memory_limit (\d+)$/m.exec(readOrEmpty(join(group, 'memory.stat')))?.[1] ?? ''
}

function pathsUpFrom(path: string): string[] {
  return dirname(path) === path ? [path] : [path, ...pathsUpFrom(dirname(path))]
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8').trim()
  } catch {
    return ''
  }
}
