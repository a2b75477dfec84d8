// Records in the datastore that a failed member has returned, which counts as a join. All nodes see a return,
// and one write is enough. So the member writes at once, and the other nodes try one after another until the
// log shows the return: the member may never find out that it was declared failed, or may not reach the
// datastore.
import type { Clock, Timer } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { isReturn, type NodeChange } from './joins.ts'
import type { Member, MemberRank } from './member.ts'
import type { Registry } from './registry.ts'

export interface ReturnRecorderDeps {
  readonly registry: Pick<Registry, 'rejoin'>
  /** Returns the name of this node. */
  readonly self: () => string
  readonly memberRank: () => MemberRank
  readonly clock: Clock
  readonly logger: Logger
}

type Generation = Pick<Member, 'name' | 'life'>

/** Limits cache revalidations caused by a member that fails and returns repeatedly. */
const intervalMs = 30_000

/**
 * Time for one node's write to reach the log of the next. Lower makes more nodes write while Postgres is
 * slow.
 */
const staggerMs = 1000

export class ReturnRecorder {
  readonly #deps: ReturnRecorderDeps
  /** The returns that this node will write after its delay, by generation and name. */
  readonly #waiting = new Map<string, Timer>()
  /** The times of the returns that were written in the last `intervalMs`, or that are being written. */
  readonly #recordedAtMs = new Map<string, number>()

  constructor(deps: ReturnRecorderDeps) {
    this.#deps = deps
  }

  /** Handles the return of this node or of another member. */
  onReturned(member: Generation): void {
    const { self, memberRank, clock } = this.#deps
    const key = keyOf(member)
    this.#forgetOld()
    if (this.#waiting.has(key) || this.#recordedAtMs.has(key)) return
    if (member.name === self()) return void this.#write(member)
    const timer = clock.after((1 + memberRank().rank) * staggerMs, () => void this.#write(member))
    this.#waiting.set(key, timer)
  }

  onApplied(changes: readonly NodeChange[]): void {
    for (const change of changes) if (isReturn(change)) this.#markRecorded(keyOf(change.new as Generation))
  }

  stop(): void {
    for (const timer of this.#waiting.values()) timer.cancel()
    this.#waiting.clear()
  }

  async #write({ name, life }: Generation): Promise<void> {
    const { registry, logger } = this.#deps
    const key = keyOf({ name, life })
    this.#markRecorded(key)
    try {
      await registry.rejoin(name, life, intervalMs)
    } catch (error) {
      this.#recordedAtMs.delete(key)
      logger.warn('return of member not recorded', { member: name, error })
    }
  }

  #markRecorded(key: string): void {
    this.#waiting.get(key)?.cancel()
    this.#waiting.delete(key)
    this.#forgetOld()
    this.#recordedAtMs.set(key, this.#deps.clock.monotonic())
  }

  #forgetOld(): void {
    const oldestMs = this.#deps.clock.monotonic() - intervalMs
    for (const [key, atMs] of this.#recordedAtMs) if (atMs <= oldestMs) this.#recordedAtMs.delete(key)
  }
}

function keyOf({ name, life }: Generation): string {
  return `${life} ${name}`
}
