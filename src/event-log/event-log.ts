// The interface to the event log, the ordered record of all configuration changes. postgres-event-log.ts
// implements it; test/simulation has a simulated log. A stamp is a position in the log together with the
// digest at that position.
//
// Triggers in Postgres write the log. They call `append_event`, which also sends the NOTIFY. Its current
// form is in migrations/datastore/0003_history.ts. Statements that change many rows append their events
// together, by the functions of migrations/gateway/0007_bulk_speed.ts.
import type { Stamp } from '../base/stamp.ts'
import type { LogEvent } from './event.ts'

/**
 * How a change reached a node: its own write, a push, a notification, a read of the head, or a read from
 * another node while the datastore was unreachable.
 */
export const deliveryPaths = ['write', 'push', 'notify', 'pull', 'peer'] as const
export type DeliveryPath = (typeof deliveryPaths)[number]

export type Page =
  /**
   * Complete transactions in order, possibly none. `more` means that the log continues; `path` overrides the
   * path of the request.
   */
  | {
      readonly kind: 'events'
      readonly events: readonly LogEvent[]
      readonly more: boolean
      readonly path?: DeliveryPath
    }
  /** The position was pruned, or the next transaction is too large. Requires a full reload. */
  | { readonly kind: 'jump'; readonly reason: 'pruned' | 'too-big' }
  /** The log has another digest at the position, or ends before it. Requires a full reload. */
  | { readonly kind: 'other-history' }

export interface EventLog {
  /**
   * Reads the newest event from the primary.
   * @throws {DatastoreAway}
   */
  head(): Promise<Stamp>
  /**
   * Returns a page of complete transactions after `applied`.
   * @param eventsMax  an integer: the limit of a transaction's events, if it is below that of the log
   * @throws {DatastoreAway}
   */
  read(applied: Stamp, eventsMax?: number): Promise<Page>
  /**
   * Returns true if the primary's log contains both stamps, in one snapshot.
   * @throws {DatastoreAway}
   */
  hasBoth(one: Stamp, other: Stamp): Promise<boolean>
}

export interface CheckableLog {
  /** Appends a `check` event. A data plane leaves that to its control plane. */
  requestCheck(table: string): Promise<void>
}

/** Receives every transaction once and in order. */
export interface Subscriber {
  /**
   * Applies one or several complete transactions synchronously. Afterwards, no older data is served.
   * @throws {OtherHistory}
   */
  apply(events: readonly LogEvent[], path: DeliveryPath): void
  /**
   * Lets the subscriber do slow work before `apply`. Pushed events skip this step and are applied at once.
   */
  prepare?(events: readonly LogEvent[]): Promise<void>
  /**
   * Returns the most events that a transaction may have to be applied. A larger one causes a full reload
   * instead, which blocks no thread for long.
   */
  eventsMax?(): number
  /** Reads the same rows as `load`, and changes nothing. Throws if that fails. */
  requireLoadable?(): Promise<unknown>
  /**
   * Performs a full reload: clears the caches at once, then reads the projections (the data that a node keeps
   * in memory).
   * @returns the stamp of the projections; nothing older is served from then on
   * @throws {DatastoreAway} in which case the reload is retried
   */
  load(reason: string): Promise<Stamp>
  /**
   * Fetches the rows of a node that is ahead, while the datastore is unreachable. Returns undefined if there
   * is no such node. Must not reject.
   * @param canApply  false if a full reload is due, so that events are of no use
   */
  fetchSnapshot?: ((canApply: boolean) => Promise<Snapshot | undefined>) | undefined
}

/** All rows of another node, which are not in use yet. */
export interface Snapshot {
  /** Like `Subscriber.load`. */
  load(reason: string): Promise<Stamp>
  discard(): void
}
