// Tracks the log position that the agent's catalog has applied, and the state of its load. A history is one
// sequence of log events; restoring a backup, for example, starts a different one. A reset invalidates every
// read that began before it, since positions in different histories cannot be compared.
import type { Position, Stamp } from '../base/stamp.ts'

/** Applies the log to the catalog. */
export interface LogFollower {
  /** Pulls the log if necessary, and resolves once everything up to `position` is applied. */
  waitForPosition(position: Position): Promise<void>
  /**
   * Handles the log head `head` that the primary returned for a read that was sent when `sent` was the
   * applied stamp. If the head is ahead, the follower pulls the log and compares the digest. If the digest
   * differs, it calls `load`, and `waitForPosition` does not resolve.
   */
  checkHead(sent: Stamp, head: Stamp): void
  /** Must call `load`: the catalog found another history and deleted everything. */
  reset(reason: string): void
}

export class AppliedHistory {
  stamp: Stamp = { position: 0, digest: '' }
  isLoaded = false
  resets = 0
  /** Pending from a reset until the end of the load. Reads of the datastore wait for it. */
  load = deferred()
  readonly #follower: LogFollower
  /** Called at a reset, for callers that wait for a position of the old history. */
  readonly #onReset = new Set<() => void>()

  constructor(follower: LogFollower) {
    this.#follower = follower
  }

  reset(): void {
    this.resets++
    for (const onReset of this.#onReset) onReset()
    this.isLoaded = false
    this.load.reject(new Error('superseded by another load'))
    this.load = deferred()
  }

  /**
   * Resolves also at a reset, since the new history may never reach `position`.
   * @param resets  the value of `resets` when `position` was read
   */
  async waitForPosition(position: Position, resets: number): Promise<void> {
    if (resets !== this.resets) return
    const { promise: reset, resolve: onReset } = Promise.withResolvers<void>()
    this.#onReset.add(onReset)
    try {
      await Promise.race([this.#follower.waitForPosition(position), reset])
    } finally {
      this.#onReset.delete(onReset)
    }
  }

  async whenLoaded(): Promise<void> {
    while (!this.isLoaded) {
      const { load } = this
      await load.promise.catch((error) => {
        // A reset rejects and replaces `load`. The loop then waits for the next one.
        if (load === this.load) throw error
      })
    }
  }

  /**
   * True for a head below the position that was applied before the read, and for another digest at the same
   * position.
   */
  contradicts(head: Stamp, sent: Stamp): boolean {
    const applied = [sent, this.stamp].find(({ position }) => position === head.position)
    return head.position < sent.position || (applied !== undefined && applied.digest !== head.digest)
  }
}

/** Like `Promise.withResolvers`, but a rejection that no caller awaits is not reported as unhandled. */
function deferred(): PromiseWithResolvers<void> {
  const resolvers = Promise.withResolvers<void>()
  resolvers.promise.catch(() => undefined)
  return resolvers
}
