// Decides when this node revalidates its cache after joins. A revalidation reads all preloaded tables, so n
// nodes that revalidate at each of n joins would read them n² times.
//
// The invariant: each join is followed by a revalidation or a full reload that begins after it. No guarantee
// depends on how soon, since changes reach the cache through the log.
import type { Clock, Timer } from '../../base/clock.ts'
import type { MemberRank } from './member.ts'

export interface JoinBatcherDeps {
  readonly memberRank: () => MemberRank
  readonly revalidate: () => void
  readonly clock: Clock
}

/** A cluster up to this size revalidates at once, which costs Postgres little. */
const smallClusterMax = 8

/** A batch ends after this time without a join. Nodes that start on busy machines register seconds apart. */
const quietMs = 10_000

/** Bounds the wait while joins keep coming, as in a rolling update. */
const batchMsMax = 60_000

/**
 * Nodes are staggered by this interval, so that Postgres gets ten revalidations per second from a cluster of
 * any size.
 */
const staggerMs = 100

export class JoinBatcher {
  readonly #deps: JoinBatcherDeps
  #batch: { readonly sinceMs: number; readonly timer: Timer } | undefined
  #isStopped = false

  constructor(deps: JoinBatcherDeps) {
    this.#deps = deps
  }

  /** Handles the join of another node. */
  onJoin(): void {
    if (this.#isStopped) return
    const { members, rank } = this.#deps.memberRank()
    if (members <= smallClusterMax) this.#revalidate()
    else this.#postpone(rank)
  }

  /** Revalidates at once, since it is this node that was absent. */
  onOwnJoin(): void {
    this.#revalidate()
  }

  /** Drops the waiting joins, e.g. because a full reload begins. */
  cancel(): void {
    this.#batch?.timer.cancel()
    this.#batch = undefined
  }

  stop(): void {
    this.#isStopped = true
    this.cancel()
  }

  #postpone(rank: number): void {
    const { clock } = this.#deps
    const nowMs = clock.monotonic()
    const sinceMs = this.#batch?.sinceMs ?? nowMs
    const dueMs = Math.min(nowMs + quietMs, sinceMs + batchMsMax) + rank * staggerMs
    this.cancel()
    this.#batch = { sinceMs, timer: clock.after(Math.max(0, dueMs - nowMs), () => this.#revalidate()) }
  }

  #revalidate(): void {
    this.cancel()
    this.#deps.revalidate()
  }
}
