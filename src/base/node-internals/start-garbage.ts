// Loading modules leaves 5 to 35 MB of garbage in a thread, and V8 keeps its pages for as long as little else
// is allocated. So a thread collects it once, when it has nothing else to do. A worker does the same after a
// burst of bodies.
import { flushCompileCache } from 'node:module'
import { getHeapSpaceStatistics } from 'node:v8'
import type { Clock } from '../clock.ts'
import { threadCpuMs } from '../clock.ts'

/**
 * A thread is judged by its work in this time, so a process with a shorter life never pays for the
 * collection.
 */
export const quietMs = 10_000
/** An idle thread works 1 to 2 % of the time. A busier one would fill the pages again at once. */
const busyShareMax = 0.05
/** The thread stands still for 2 to 8 ms per MB that it keeps. */
const heapBytesMax = 96 * 2 ** 20

export interface ThreadHeap {
  cpuMs(): number
  /** Leaves out the young generation, which is mostly garbage and adds little to a collection. */
  usedBytes(): number
  /** Collects all garbage, and returns the free pages to the system. */
  shrink(): Promise<void>
}

/** Shrinks the heap of this thread after the first quiet time. Keeps no process alive. */
export function releaseStartGarbage(clock: Clock, heap: ThreadHeap = ownHeap(clock)): void {
  garbageRelease(clock, heap)()
}

/** Returns a function that shrinks the heap after the next quiet time, once for all calls until then. */
export function garbageRelease(clock: Clock, heap: ThreadHeap = ownHeap(clock)): () => void {
  let isPending = false
  const schedule = () => {
    if (isPending) return
    isPending = true
    const beforeMs = heap.cpuMs()
    clock.after(quietMs, () => {
      isPending = false
      if (heap.usedBytes() > heapBytesMax) return
      if (heap.cpuMs() - beforeMs > quietMs * busyShareMax) schedule()
      // A Node without the inspector only keeps the memory.
      else heap.shrink().catch(() => undefined)
    })
  }
  return schedule
}

export function ownHeap(clock: Clock): ThreadHeap {
  return {
    cpuMs: threadCpuMs,
    usedBytes: () =>
      getHeapSpaceStatistics()
        .filter(({ space_name }) => !space_name.startsWith('new_'))
        .reduce((sum, { space_used_size }) => sum + space_used_size, 0),
    async shrink() {
      // Node keeps a copy of each module's compiled code until then.
      flushCompileCache()
      // A session within the thread opens no port.
      const session = new (process.getBuiltinModule('node:inspector/promises').Session)()
      session.connect()
      await session.post('HeapProfiler.collectGarbage')
      // The session must outlive the call in which V8 delivers the answer.
      clock.after(0, () => session.disconnect())
    },
  }
}
