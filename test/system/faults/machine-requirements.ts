// Checks that this machine supports what each injected fault needs.
import { spawnSync } from 'node:child_process'
import { ClockShift } from './clock-shift.ts'
import type { FaultClusterOptions } from './fault-cluster.ts'

/**
 * Describes what the machine lacks for a cluster with these options, so that a person can fix it. Undefined
 * if nothing is missing.
 */
export function missingRequirement({
  apart,
  ownClock,
  serverDisk,
  nodeDisk,
}: FaultClusterOptions): string | undefined {
  if (apart && !works('unshare', '--net', 'sh', '-c', 'ip link && nft list ruleset')) {
    return 'needs root, iproute2 and nftables'
  }
  if (ownClock && !ClockShift.isPossible) return 'needs libfaketime (apt-get install faketime)'
  if ((serverDisk || nodeDisk) && !works('unshare', '--mount', 'mount', '-t', 'tmpfs', 'tmpfs', '/mnt')) {
    return 'needs root, and to be allowed to mount'
  }
  return undefined
}

function works(program: string, ...words: string[]): boolean {
  return spawnSync(program, words, { stdio: 'ignore' }).status === 0
}
