// Returns dead memory to the system while the budget is tight. V8 and the allocator do not know how close the
// process is to its limit, and each keeps tens of megabytes that nothing uses.
import type { Clock } from '../clock.ts'
import { collectNow, heldBytes } from '../node-internals/thread-heap.ts'
import { loadTrim } from '../os/allocator.ts'
import type { MemoryBudget } from './memory-budget.ts'

/** Less growth than this since the last garbage collection or trim does not justify another. */
const growthBytesMin = 6 * 2 ** 20

/** This many closed sockets leave about `growthBytesMin` of garbage, although the heap has not grown. */
const endedTransfersMin = 64

/** Unless the budget is full, collections take at most a tenth of the thread's time. */
const pauseFactor = 10

export interface GarbageReliefOptions {
  readonly clock: Clock
  /** Returns the open sockets of this thread. */
  readonly transfers: () => number
  readonly heap?: { heldBytes(): number; collectNow(): void; trim(): void }
}

const ownHeap = { heldBytes, collectNow, trim: () => loadTrim()?.() }

export class GarbageRelief {
  readonly #options: Required<GarbageReliefOptions>
  /** The lowest use of the budget since the last trim. */
  #usedBytesLeast = 0
  /** The extremes since the last collection. */
  #heldBytesLeast = 0
  #transfersMost = 0
  #pausedUntil = Number.NEGATIVE_INFINITY

  constructor(options: GarbageReliefOptions) {
    this.#options = { heap: ownHeap, ...options }
  }

  /** Makes the next collection due, after data has been dropped. */
  noteGarbage(): void {
    this.#heldBytesLeast = 0
  }

  /** Returns true if it may have freed memory. */
  relieve({ isTight, isFull, usedBytes }: Pick<MemoryBudget, 'isTight' | 'isFull' | 'usedBytes'>): boolean {
    const { clock, transfers, heap } = this.#options
    const startedAt = clock.monotonic()
    this.#transfersMost = Math.max(this.#transfersMost, transfers())
    this.#usedBytesLeast = Math.min(this.#usedBytesLeast, usedBytes)
    if (!isTight || (!isFull && startedAt < this.#pausedUntil)) return false
    const hasGarbage = this.#hasGarbage()
    if (!hasGarbage && usedBytes - this.#usedBytesLeast < growthBytesMin) return false
    if (hasGarbage) this.#collect()
    heap.trim()
    this.#usedBytesLeast = Number.POSITIVE_INFINITY
    this.#pausedUntil = startedAt + (clock.monotonic() - startedAt) * pauseFactor
    return true
  }

  #hasGarbage(): boolean {
    const { transfers, heap } = this.#options
    const bytes = heap.heldBytes()
    this.#heldBytesLeast = Math.min(this.#heldBytesLeast, bytes)
    const growthBytes = bytes - this.#heldBytesLeast
    return growthBytes >= growthBytesMin || this.#transfersMost - transfers() >= endedTransfersMin
  }

  #collect(): void {
    const { transfers, heap } = this.#options
    heap.collectNow()
    this.#heldBytesLeast = heap.heldBytes()
    this.#transfersMost = transfers()
  }
}
