// Returns dead memory to the system under memory pressure. V8 and the allocator do not know how close the
// process is to its limit, and each keeps tens of megabytes that nothing uses.
import type { Clock } from '../clock.ts'
import { collectNow, heldBytes, shrinkNow } from '../node-internals/thread-heap.ts'
import { loadTrim } from '../os/allocator.ts'
import { Pressure } from './memory-pressure.ts'
import { shrunkHeapBytesMax } from './memory-release.ts'

/** Less growth than this since the last garbage collection or trim does not justify another. */
const growthBytesMin = 6 * 2 ** 20

/**
 * A lower threshold while a job (a child process for a large configuration) is low on memory, since it has
 * only a few megabytes to spare.
 */
const growthBytesMinDuringJob = 2 * 2 ** 20

/** This many closed sockets leave about `growthBytesMin` of garbage, although the heap has not grown. */
const endedTransfersMin = 64

/** Unless the budget is full, collections take at most a tenth of the thread's time. */
const pauseFactor = 10

export interface GarbageReliefOptions {
  readonly clock: Clock
  /** Returns the open sockets of this thread. */
  readonly transfers: () => number
  /** Shrinks the caches that the thread can fill again. */
  readonly dropCaches?: (() => void) | undefined
  readonly heap?: { heldBytes(): number; collectNow(): void; shrinkNow(): void; trim(): void }
}

const defaultHeap = { heldBytes, collectNow, shrinkNow, trim: () => loadTrim()?.() }

export class GarbageRelief {
  readonly #options: GarbageReliefOptions & Required<Pick<GarbageReliefOptions, 'heap'>>
  /** The smallest size of the process since the last trim. */
  #lowestProcessBytes = 0
  /** The lowest heap use and the highest socket count since the last collection. */
  #lowestHeldBytes = 0
  #peakTransfers = 0
  #pausedUntil = Number.NEGATIVE_INFINITY
  /**
   * Startup leaves megabytes that only `shrink` frees. memory-release.ts waits for an idle thread, but a
   * restarted node can be busy from its first second.
   */
  #hasStartupPages = true
  /** Defined once this thread has freed memory for the running job. */
  #shrunk: { lowestProcessBytes: number; readonly pausedUntil: number } | undefined

  constructor(options: GarbageReliefOptions) {
    this.#options = { heap: defaultHeap, ...options }
  }

  /** Makes the next collection due, after data has been dropped. */
  noteGarbage(): void {
    this.#lowestHeldBytes = 0
  }

  /**
   * Returns true if it may have freed memory.
   * @param processBytes  the size of this process
   */
  relieve(pressure: Pressure, processBytes: number): boolean {
    const { clock, transfers, heap } = this.#options
    const startedAt = clock.monotonic()
    this.#peakTransfers = Math.max(this.#peakTransfers, transfers())
    this.#lowestProcessBytes = Math.min(this.#lowestProcessBytes, processBytes)
    if (pressure === Pressure.none || (pressure < Pressure.high && startedAt < this.#pausedUntil))
      return false
    if (this.#hasStartupPages && heap.heldBytes() <= shrunkHeapBytesMax) this.shrink()
    else if (this.#hasGarbage()) this.collect()
    else if (processBytes - this.#lowestProcessBytes >= growthBytesMin) this.#trim()
    else return false
    this.#pausedUntil = startedAt + (clock.monotonic() - startedAt) * pauseFactor
    return true
  }

  /**
   * Drops caches and returns all spare pages for a job that is low on memory, and then returns true. It
   * does so again when the process has grown, since passing on the job's output leaves garbage.
   * @param isMemoryLow  true if the container's use exceeds the budget
   * @param processBytes  the size of this process
   */
  freeMemoryForJob(isJobRunning: boolean, isMemoryLow: boolean, processBytes: number): boolean {
    const { clock, dropCaches } = this.#options
    if (!isJobRunning) this.#shrunk = undefined
    if (!isJobRunning || !isMemoryLow) return false
    const startedAt = clock.monotonic()
    const last = this.#shrunk
    if (last) {
      last.lowestProcessBytes = Math.min(last.lowestProcessBytes, processBytes)
      if (processBytes - last.lowestProcessBytes < growthBytesMinDuringJob || startedAt < last.pausedUntil)
        return false
    }
    dropCaches?.()
    this.shrink()
    const pausedUntil = startedAt + (clock.monotonic() - startedAt) * pauseFactor
    this.#shrunk = { lowestProcessBytes: processBytes, pausedUntil }
    this.#pausedUntil = pausedUntil
    return true
  }

  /** Frees more than `collect`, and takes longer. */
  shrink(): void {
    this.#options.heap.shrinkNow()
    this.#hasStartupPages = false
    this.#afterCollection()
  }

  collect(): void {
    this.#options.heap.collectNow()
    this.#afterCollection()
  }

  #afterCollection(): void {
    const { transfers, heap } = this.#options
    this.#lowestHeldBytes = heap.heldBytes()
    this.#peakTransfers = transfers()
    this.#trim()
  }

  #hasGarbage(): boolean {
    const { transfers, heap } = this.#options
    const bytes = heap.heldBytes()
    this.#lowestHeldBytes = Math.min(this.#lowestHeldBytes, bytes)
    const growthBytes = bytes - this.#lowestHeldBytes
    return growthBytes >= growthBytesMin || this.#peakTransfers - transfers() >= endedTransfersMin
  }

  #trim(): void {
    this.#options.heap.trim()
    this.#lowestProcessBytes = Number.POSITIVE_INFINITY
  }
}
