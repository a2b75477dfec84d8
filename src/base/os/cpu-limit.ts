// The CPU limit of a container, from its control group on Linux (cgroups(7)).
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/**
 * Returns the limit in cores, e.g. 0.5, or undefined if there is no limit or it is unknown.
 * @param root  the folder of control groups; in a container it is the container's own group
 */
export function cpuLimit(root = '/sys/fs/cgroup'): number | undefined {
  const read = (name: string) => readOrEmpty(join(root, name))
  // Without a limit, the quota is `max` in version 2 and -1 in version 1.
  const text = read('cpu.max') || `${read('cpu/cpu.cfs_quota_us')} ${read('cpu/cpu.cfs_period_us')}`
  const [, quota, period] = /^(\d+) (\d+)$/.exec(text) ?? []
  return quota === undefined ? undefined : Number(quota) / Number(period)
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8').trim()
  } catch {
    return ''
  }
}
