// Groups the concurrent writes of this node into batches that share their delivery. A write joins the open
// batch right before its commit. The batch closes when it has a committed write and no delivery is under way,
// and leaves when its other commits have returned.
//
// Invariants: a batch only delays, and never changes the outcome of a write. A lone write does not wait. Each
// batch is announced once, since its one push ends one announcement, also on nodes of 0.5.0.
import type { Clock, Timer } from '../../base/clock.ts'

export interface WriteBatchesDeps<Written> {
  /** Called before the first commit of a batch. */
  readonly onOpen: () => void
  /** Called with the committed writes of a batch, if any, right before their callers go on. */
  readonly onLeave: (writes: readonly Written[]) => void
  readonly clock: Clock
}

/**
 * A committed write waits at most this long, however slow another commit or a far node is. It must stay well
 * below `announcedWithinMs`.
 */
export const heldMsMax = 20

interface Batch<Written> {
  readonly committed: Written[]
  /** The number of commits that have not returned. */
  committing: number
  isClosed: boolean
  timer?: Timer
  readonly left: PromiseWithResolvers<void>
}

export class WriteBatches<Written> {
  readonly #deps: WriteBatchesDeps<Written>
  /** The oldest comes first, and only that one can be closed. */
  #batches: Batch<Written>[] = []
  #deliveries = 0

  constructor(deps: WriteBatchesDeps<Written>) {
    this.#deps = deps
  }

  /**
   * Resolves when the write's batch has left.
   * @param write  calls `join` right before its commit, unless it has no events
   */
  async run(write: (join: () => void) => Promise<Written>): Promise<Written> {
    let joined: Batch<Written> | undefined
    const join = () => {
      if (joined) return
      joined = this.#openBatch()
      joined.committing++
    }
    try {
      const written = await write(join)
      return joined ? this.#hold(joined, written) : written
    } finally {
      if (joined) joined.committing--
      this.#advance()
    }
  }

  /** Lets the next batch form until `delivery` has ended. */
  async during<T>(delivery: Promise<T>): Promise<T> {
    this.#deliveries++
    try {
      return await delivery
    } finally {
      this.#deliveries--
      this.#advance()
    }
  }

  #openBatch(): Batch<Written> {
    const newest = this.#batches.at(-1)
    if (newest && !newest.isClosed) return newest
    const batch = { committed: [], committing: 0, isClosed: false, left: Promise.withResolvers<void>() }
    this.#batches.push(batch)
    this.#deps.onOpen()
    return batch
  }

  /** A write whose batch has left without it takes the next one. */
  #hold(joined: Batch<Written>, written: Written): Promise<Written> {
    const batch = this.#batches.includes(joined) ? joined : this.#openBatch()
    batch.committed.push(written)
    batch.timer ??= this.#deps.clock.after(heldMsMax, () => this.#leave(batch))
    return batch.left.promise.then(() => written)
  }

  #advance(): void {
    const [oldest] = this.#batches
    if (!oldest || this.#deliveries > 0) return
    if (oldest.committing === 0) this.#leave(oldest)
    else oldest.isClosed = oldest.committed.length > 0
  }

  #leave(batch: Batch<Written>): void {
    batch.timer?.cancel()
    this.#batches = this.#batches.filter((other) => other !== batch)
    batch.left.resolve()
    this.#deps.onLeave(batch.committed)
  }
}
