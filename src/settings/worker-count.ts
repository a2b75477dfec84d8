// The default of the setting `workers`.
import { availableParallelism } from 'node:os'
import { cpuLimit } from '../base/os/group-limits.ts'

export interface Processors {
  readonly cores: number
  /** In cores; undefined if the container has no limit. */
  readonly limit: number | undefined
}

/**
 * Returns one worker for each whole core that the process may use, and at least one. A worker beyond the
 * container's CPU limit would use up the quota early, and the kernel would then pause all workers.
 */
export function defaultWorkers(
  maxWithoutLimit = Number.POSITIVE_INFINITY,
  { cores, limit }: Processors = { cores: availableParallelism(), limit: cpuLimit() },
): number {
  return Math.max(1, Math.min(cores, Math.floor(limit ?? maxWithoutLimit)))
}
