// Returns memory to the operating system after startup or a burst of work. V8 keeps a thread's garbage and
// heap pages as long as little else is allocated. So a thread runs one garbage collection after a burst, once
// it is idle.
import { type Clock, threadCpuMs } from '../clock.ts'
import { ownHeap, type ThreadHeap } from '../node-internals/thread-heap.ts'

/**
 * The period over which a thread's CPU use is measured. A process that exits sooner never pays for a
 * collection.
 */
export const quietMs = 10_000
/** An idle thread works 1 to 2 % of the time. A busier one would fill the pages again at once. */
const quietShareMax = 0.05
/**
 * The CPU share that counts as a burst. The gap to `quietShareMax` keeps steady traffic from causing repeated
 * collections.
 */
const burstShareMin = 0.1
/** This many connections leave about 10 MB of garbage, although closing them is little work. */
const burstConnections = 500
/**
 * Only heaps up to this size are shrunk, because that pauses the thread for 2 to 8 ms per MB of live data.
 */
export const shrunkHeapBytesMax = 96 * 2 ** 20

export interface MemoryReleaseOptions {
  readonly clock: Clock
  /** Returns the open connections of this thread. */
  readonly connections?: () => number
  readonly heap?: ThreadHeap
  readonly cpuMs?: () => number
}

/**
 * Watches the calling thread's heap. The thread's start counts as a burst. Does not keep the process alive.
 */
export class MemoryRelease {
  readonly #options: Required<MemoryReleaseOptions>
  #hadBurst = true
  #peakConnections = 0

  constructor({
    clock,
    connections = () => 0,
    heap = ownHeap(clock),
    cpuMs = threadCpuMs,
  }: MemoryReleaseOptions) {
    this.#options = { clock, connections, heap, cpuMs }
    this.#watch()
  }

  /** Reports a burst that uses much memory but too little CPU time to be detected. */
  noteBurst(): void {
    this.#hadBurst = true
  }

  #watch(): void {
    const { clock, cpuMs } = this.#options
    const beforeMs = cpuMs()
    clock.after(quietMs, async () => {
      const share = (cpuMs() - beforeMs) / quietMs
      if (this.#haveManyConnectionsClosed() || share >= burstShareMin) this.noteBurst()
      // If Node was built without the inspector, this fails and the memory is simply kept.
      if (this.#hadBurst && share <= quietShareMax) await this.#release().catch(() => undefined)
      this.#watch()
    })
  }

  #haveManyConnectionsClosed(): boolean {
    const open = this.#options.connections()
    const haveManyClosed = this.#peakConnections - open >= Math.max(burstConnections, open)
    this.#peakConnections = haveManyClosed ? open : Math.max(this.#peakConnections, open)
    return haveManyClosed
  }

  async #release(): Promise<void> {
    const { heap } = this.#options
    const isSmall = () => heap.usedBytes() <= shrunkHeapBytesMax
    this.#hadBurst = false
    if (isSmall()) return await heap.shrink()
    // Only a collection shows how much is garbage. The thread may be busy again when it ends.
    await heap.collect()
    if (isSmall()) this.noteBurst()
  }
}
