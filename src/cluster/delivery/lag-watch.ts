// Detects nodes that can reach the datastore but stay behind its log. It only uses the log heads and the rows
// of `nodes` that a node reads anyway, so it costs no statement and no message.
import type { Position } from '../../base/stamp.ts'

/** A node had applied `applied` at `atMs`, on the monotonic clock. */
export interface ObservedPosition {
  readonly name: string
  readonly applied: Position
  readonly atMs: number
}

/** A node has lacked one change for at least `forMs`. */
export interface Lag {
  readonly name: string
  readonly applied: Position
  readonly forMs: number
}

/** A position that existed at `sinceMs`, and that the node had not applied when it was last seen. */
interface PendingPosition {
  readonly position: Position
  readonly sinceMs: number
  readonly last: ObservedPosition
}

/** A node that follows the log needs milliseconds for a change, or a few seconds for a full reload. */
const lagMsMax = 5000

export class LagWatch {
  #pending: ReadonlyMap<string, PendingPosition> = new Map()

  get lags(): Lag[] {
    return [...this.#pending.values()]
      .map(({ sinceMs, last: { name, applied, atMs } }) => ({ name, applied, forMs: atMs - sinceMs }))
      .filter(({ forMs }) => forMs >= lagMsMax)
  }

  /**
   * Stops tracking nodes that are not among the observations.
   * @param head  a position that the log has at `nowMs`
   */
  record(observations: readonly ObservedPosition[], head: Position, nowMs: number): void {
    const behind = observations.filter(({ applied }) => applied < head)
    this.#pending = new Map(
      behind.map((last) => {
        const pending = this.#pending.get(last.name)
        // A restore can have removed the position.
        const isOpen = pending && last.applied < pending.position && pending.position <= head
        return [last.name, isOpen ? { ...pending, last } : { position: head, sinceMs: nowMs, last }]
      }),
    )
  }
}
