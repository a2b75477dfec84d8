// Finds the nodes that reach the datastore and stay behind its log. It is told the heads and the rows of
// `nodes` that a node reads anyway, so it costs no statement and no message.
import type { Position } from '../../base/stamp.ts'

/** A node had applied `applied` at `atMs`, on the monotonic clock. */
export interface Sighting {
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
interface Debt {
  readonly position: Position
  readonly sinceMs: number
  readonly last: Sighting
}

/** A node that follows the log needs milliseconds for a change, or a few seconds for a full reload. */
const lagMsMax = 5000

export class LagWatch {
  #debts: ReadonlyMap<string, Debt> = new Map()

  get lags(): Lag[] {
    return [...this.#debts.values()]
      .map(({ sinceMs, last: { name, applied, atMs } }) => ({ name, applied, forMs: atMs - sinceMs }))
      .filter(({ forMs }) => forMs >= lagMsMax)
  }

  /**
   * Forgets the nodes that are not among the sightings.
   * @param head  a position that the log has at `nowMs`
   */
  record(sightings: readonly Sighting[], head: Position, nowMs: number): void {
    const behind = sightings.filter(({ applied }) => applied < head)
    this.#debts = new Map(
      behind.map((last) => {
        const debt = this.#debts.get(last.name)
        // A restore can have removed the position.
        const isOpen = debt && last.applied < debt.position && debt.position <= head
        return [last.name, isOpen ? { ...debt, last } : { position: head, sinceMs: nowMs, last }]
      }),
    )
  }
}
