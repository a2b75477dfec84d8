// Decides how jobs share a container's memory with traffic. A job is a child process that plans, applies or
// exports a large configuration. A read-only token starts a reader job; other jobs are writer jobs.
//
// One writer job has reserved memory. Beyond that reserve, jobs are killed before requests are rejected,
// reader jobs first. Troop has to kill them before the kernel does, because Kubernetes and systemd stop the
// whole node after an out-of-memory kill. See https://github.com/kubernetes/kubernetes/pull/117793
import type { JobKind } from './memory-ledger.ts'
import type { PressureThresholds } from './memory-pressure.ts'

/** Enough for a job's process to plan and apply a file with a few hundred routes. */
export const writerReserveBytes = 56 * 2 ** 20

/** A node grows by this much while it rejects many TLS clients, and a collection does not undo that. */
const rejectionBytes = 4 * 2 ** 20

export interface JobUse {
  readonly jobBytes: number
  /** The part of `jobBytes` that a writer's job holds. Undefined if no such job is running. */
  readonly writerBytes: number | undefined
}

/**
 * Returns the part of a running writer's reserve that does not fit above the level that traffic can reach.
 */
export function takenByWriter(
  { writerBytes }: JobUse,
  { severe, writerCeiling }: PressureThresholds,
): number {
  return writerBytes === undefined ? 0 : Math.max(0, writerReserveBytes - (writerCeiling - severe))
}

/**
 * Returns the part of the budget that long-lived connections must leave free. Unlike requests, they would not
 * free their memory once a writer's job has started.
 */
export function keptForWriter({ high, writerCeiling }: PressureThresholds): number {
  return Math.max(0, writerReserveBytes + rejectionBytes - (writerCeiling - high))
}

/**
 * @param totalBytes  the container's use, including jobs and reservations
 * @param isRejecting  true if traffic has filled the budget
 */
export function jobsToKill(
  { jobBytes, writerBytes = 0 }: JobUse,
  { ceiling, writerCeiling }: PressureThresholds,
  totalBytes: number,
  isRejecting: boolean,
): JobKind[] {
  const kinds: JobKind[] = isRejecting || totalBytes > ceiling ? ['reader'] : []
  const withoutReader = totalBytes - (jobBytes - writerBytes)
  const mustKillWriter =
    writerBytes > writerReserveBytes ? isRejecting || withoutReader > ceiling : withoutReader > writerCeiling
  return mustKillWriter ? [...kinds, 'writer'] : kinds
}
