// Lets the writes of a batch use one push. Each write still checks the acknowledgement for itself.

import type { Position, Stamp } from '../../base/stamp.ts'
import type { LogEvent } from '../../event-log/event.ts'
import type { RecentTransactions } from './recent-transactions.ts'

/** A push may fill half of `frameBytesMax`. Receivers read larger transactions from the log instead. */
const pushBytesMax = 512 * 1024

export interface Push {
  /** Without events, the receiver must read the log up to `to`. */
  readonly message: { readonly to: Position; readonly events: readonly LogEvent[] }
  /** Has the answer to the first attempt for each node. */
  readonly answers: Map<string, Promise<unknown>>
}

interface Group {
  /** The writes that no push has taken yet, in the order of the log. */
  waiting: readonly Stamp[]
}

export class SharedPushes {
  readonly #recent: RecentTransactions
  readonly #groups = new WeakMap<Stamp, Group>()
  readonly #pushes = new WeakMap<Stamp, Push>()

  constructor(recent: RecentTransactions) {
    this.#recent = recent
  }

  /** @param stamps  in the order of the log; `pushOf` must get the same objects */
  group(stamps: readonly Stamp[]): void {
    const group = { waiting: stamps }
    for (const stamp of stamps) this.#groups.set(stamp, group)
  }

  /** Returns the push for a transaction that this node has applied. */
  pushOf(stamp: Stamp): Push {
    const group = this.#groups.get(stamp)
    if (group?.waiting.includes(stamp)) this.#share(group)
    const shared = this.#pushes.get(stamp)
    if (shared) return shared
    const events = this.#recent.get(stamp.position)
    return { message: { to: stamp.position, events: fits(events) ? events : [] }, answers: new Map() }
  }

  /**
   * Makes one push of the writes that this node has applied by now. It includes the transactions of other
   * nodes between them, since a receiver applies no event after a gap.
   */
  #share(group: Group): void {
    const applied = group.waiting.filter(
      ({ position, digest }) => this.#recent.get(position).at(-1)?.digest === digest,
    )
    group.waiting = group.waiting.filter((stamp) => !applied.includes(stamp))
    const [first, last] = [applied[0], applied.at(-1)]
    if (!first || !last) return
    const events = this.#recent.between(first.position, last.position)
    if (!fits(events)) return
    const push = { message: { to: last.position, events }, answers: new Map() }
    for (const stamp of applied) this.#pushes.set(stamp, push)
  }
}

/** Returns true if the events fit into a push. They are measured as JSON, with quotes and escapes. */
function fits(events: readonly LogEvent[]): boolean {
  return Buffer.byteLength(JSON.stringify(events)) <= pushBytesMax
}
