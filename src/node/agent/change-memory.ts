// Makes room for large changes from the log. A node cannot reject them, and each one leaves garbage of many
// times its size in the main thread, the workers and the thread of the local copy. So while memory is short,
// all of them finish one change and free its garbage before the next one is applied.
import { type Clock, waitAtMost } from '../../base/clock.ts'
import { releaseLargeBlocks } from '../../base/os/allocator.ts'
import type { MemoryBudget } from '../../base/threads/memory-budget.ts'
import { type LogEvent, lengthOf } from '../../event-log/event.ts'

export interface ChangeMemoryDeps {
  readonly memory: Pick<MemoryBudget, 'check' | 'isShortOf' | 'collectFor' | 'spareBytes' | 'hasRoomFor'>
  /** Resolves once the workers have collected their garbage, and the local copy has stored all changes. */
  readonly settleOthers: () => Promise<unknown>
  readonly clock: Clock
}

/** The garbage of smaller changes adds up slowly enough for the budget's own collections. */
const largeLengthMin = 256 * 1024

/** The peak in all threads for each character of the events, if some are beyond Latin-1. */
const bytesPerCharacter = 12

/** The peak of a full reload with 10,000 routes. */
const reloadBytes = 40 * 2 ** 20

/** The peak for each event of a transaction with ordinary rows. */
const bytesPerEvent = 8 * 1024

/** A smaller transaction takes less memory than the full reload that would replace it. */
const eventsMin = 3000

/** A blocked worker or a stalled disk delays a large change by at most this long. */
const settleLimitMs = 1000

export class ChangeMemory {
  readonly #deps: ChangeMemoryDeps

  constructor(deps: ChangeMemoryDeps) {
    this.#deps = deps
  }

  /** A transaction with more events is not read. A full reload reads its rows in batches instead. */
  get eventsMax(): number {
    return Math.max(eventsMin, Math.floor(this.#deps.memory.spareBytes / bytesPerEvent))
  }

  /** True if this node could apply a change whose rows have this much text right now. */
  hasRoomFor(length: number): boolean {
    return this.#deps.memory.hasRoomFor(length * bytesPerCharacter)
  }

  /** Call it between reading and applying the events. Reading leaves buffers of several times their size. */
  async makeRoom(events: readonly LogEvent[]): Promise<void> {
    const bytes = costOf(events)
    if (bytes === 0 || !this.#deps.memory.isShortOf(bytes)) return
    await this.#free(bytes)
  }

  onApplied(events: readonly LogEvent[]): void {
    const bytes = costOf(events)
    if (bytes === 0) this.#deps.memory.check()
    else if (this.#deps.memory.isShortOf(bytes)) void this.#free(bytes)
  }

  /** A full reload has replaced every row, in each thread. */
  onReloaded(): void {
    if (this.#deps.memory.isShortOf(reloadBytes)) void this.#free(reloadBytes)
  }

  async #free(bytes: number): Promise<void> {
    const { memory, settleOthers, clock } = this.#deps
    releaseLargeBlocks()
    const settled = settleOthers()
    // The caller holds its buffers or events until this tick has ended.
    await clock.sleep(0)
    memory.collectFor(bytes)
    await waitAtMost(clock, settleLimitMs, settled)
  }
}

function costOf(events: readonly LogEvent[]): number {
  const length = lengthOf(events)
  return length < largeLengthMin ? 0 : length * bytesPerCharacter
}
