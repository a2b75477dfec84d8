// Decides how jobs share a container with traffic. One writer's job has a reserve. Beyond that, jobs end
// before requests are rejected, and readers' jobs end first. Troop has to end them before the kernel does,
// because Kubernetes and systemd stop the whole node after an out-of-memory kill.
// See https://github.com/kubernetes/kubernetes/pull/117793
import type { JobKind } from './memory-ledger.ts'
import type { PressureThresholds } from './memory-pressure.ts'

/** Enough for a job's process to plan and apply a file with a few hundred routes. */
export const writerReserveBytes = 56 * 2 ** 20

/** A node grows by this much while it rejects a crowd of TLS clients, and a collection does not undo that. */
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
 * make way once a writer's job has started.
 */
export function keptForWriter({ high, writerCeiling }: PressureThresholds): number {
  return Math.max(0, writerReserveBytes + rejectionBytes - (writerCeiling - high))
}

/**
 * @param totalBytes  the container's use, including jobs and reservations
 * @param isRejecting  true if traffic has filled the budget
 */
export function jobsToEnd(
  { jobBytes, writerBytes = 0 }: JobUse,
  { ceiling, writerCeiling }: PressureThresholds,
  totalBytes: number,
  isRejecting: boolean,
): JobKind[] {
  const kinds: JobKind[] = isRejecting || totalBytes > ceiling ? ['reader'] : []
  const withoutReader = totalBytes - (jobBytes - writerBytes)
  const mustWriterEnd =
    writerBytes > writerReserveBytes ? isRejecting || withoutReader > ceiling : withoutReader > writerCeiling
  return mustWriterEnd ? [...kinds, 'writer'] : kinds
}
