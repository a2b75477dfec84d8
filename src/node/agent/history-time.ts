// Determines which of two nodes has the newer history of the event log, if neither the log nor a digest can
// show that.
//
// After a failover that loses changes, a node that was partitioned can be at a higher position than one that
// has followed the new primary. But everything that it has from Postgres is older, by the database's clock.
import { committedAt, type LogEvent } from '../../event-log/event.ts'

export class HistoryTime {
  #seenAt = 0

  /**
   * The last time at which the log is known to have ended at or before this node's position, in ms since 1970
   * on the database's clock.
   */
  get seenAt(): number {
    return this.#seenAt
  }

  onEvents(events: readonly LogEvent[]): void {
    const last = events.at(-1)
    this.advance(last && committedAt(last))
  }

  advance(seenAt = 0): void {
    this.#seenAt = Math.max(this.#seenAt, Math.floor(seenAt))
  }
}
