// Gives back the memory that a start or a burst has taken. V8 keeps the garbage of a thread, and its pages,
// for as long as little else is allocated. So a thread collects once after a burst, when it has nothing else
// to do.
import { type Clock, threadCpuMs } from '../clock.ts'
import { ownHeap, type ThreadHeap } from '../node-internals/thread-heap.ts'

/**
 * A thread is judged by its work in this time, so a process with a shorter life never pays for a collection.
 */
export const quietMs = 10_000
/** An idle thread works 1 to 2 % of the time. A busier one would fill the pages again at once. */
const quietShareMax = 0.05
/** The gap to a quiet thread keeps steady traffic from causing one collection after another. */
const burstShareMin = 0.1
/** So many connections leave about 10 MB of garbage, although closing them is little work. */
const burstConnections = 500
/** The thread stands still for 2 to 8 ms per MB that it keeps. */
const heapBytesMax = 96 * 2 ** 20

export interface MemoryReleaseOptions {
  readonly clock: Clock
  /** Returns the open connections of this thread. */
  readonly connections?: () => number
  readonly heap?: ThreadHeap
  readonly cpuMs?: () => number
}

/** Watches the calling thread's heap. The thread's start counts as a burst. Keeps no process alive. */
export class MemoryRelease {
  readonly #options: Required<MemoryReleaseOptions>
  #hadBurst = true
  #connectionsMost = 0

  constructor({
    clock,
    connections = () => 0,
    heap = ownHeap(clock),
    cpuMs = threadCpuMs,
  }: MemoryReleaseOptions) {
    this.#options = { clock, connections, heap, cpuMs }
    this.#watch()
  }

  /** For a burst that takes much memory and little time. */
  noteBurst(): void {
    this.#hadBurst = true
  }

  #watch(): void {
    const { clock, cpuMs } = this.#options
    const beforeMs = cpuMs()
    clock.after(quietMs, async () => {
      const share = (cpuMs() - beforeMs) / quietMs
      if (this.#haveConnectionsLeft() || share >= burstShareMin) this.noteBurst()
      // A Node without the inspector only keeps the memory.
      if (this.#hadBurst && share <= quietShareMax) await this.#release().catch(() => undefined)
      this.#watch()
    })
  }

  #haveConnectionsLeft(): boolean {
    const open = this.#options.connections()
    const haveLeft = this.#connectionsMost - open >= Math.max(burstConnections, open)
    this.#connectionsMost = haveLeft ? open : Math.max(this.#connectionsMost, open)
    return haveLeft
  }

  async #release(): Promise<void> {
    const { heap } = this.#options
    const isSmall = () => heap.usedBytes() <= heapBytesMax
    this.#hadBurst = false
    if (isSmall()) return await heap.shrink()
    // Only a collection tells how much is garbage. The thread may be busy again when it ends.
    await heap.collect()
    if (isSmall()) this.noteBurst()
  }
}
