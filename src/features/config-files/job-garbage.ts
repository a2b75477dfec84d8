// Collects the garbage of a job's process. Without incremental marking, V8 lets garbage that has survived the
// young generation fill the whole heap. A long export would then take all the memory that was free at its
// start, and be killed as soon as the node needs a little more.
import type { Clock } from '../../base/clock.ts'

export interface JobHeap {
  heldBytes(): number
  collectNow(): void
}

const checkEveryMs = 100

/** Keeps the time for collections in proportion to the garbage. */
const growthFactor = 1.5

/** @param minBytes  a heap up to this size is left to V8 */
export function collectOnGrowth(clock: Clock, heap: JobHeap, minBytes: number): void {
  let limitBytes = minBytes
  function check(): void {
    if (heap.heldBytes() > limitBytes) {
      heap.collectNow()
      limitBytes = Math.max(minBytes, growthFactor * heap.heldBytes())
    }
    clock.after(checkEveryMs, check)
  }
  clock.after(checkEveryMs, check)
}
