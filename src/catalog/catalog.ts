// The interface through which a worker's proxy reads the catalog, the configuration rows that requests need.
// A position is the number of an event in the configuration log.
import type { Row } from '../base/json.ts'
import type { Position } from '../base/stamp.ts'
import type { RowChange } from '../event-log/event.ts'
import type { Lookup, Table } from '../model/tables/define.ts'

/**
 * The catalog as one request sees it. A request whose view is no longer valid at a lookup is resolved again
 * from the start, so that it never combines lookups of different positions.
 */
export interface View {
  /** Returns the row under the key, or null if there is none. Synchronous when it is in memory. */
  one(entity: Table, lookup: Lookup, ...values: (string | null)[]): Row | null | Promise<Row | null>
  /**
   * Returns the rows under the key, for lookups with `many`: the same list object as long as it is unchanged.
   */
  many(entity: Table, lookup: Lookup, ...values: (string | null)[]): readonly Row[] | Promise<readonly Row[]>
  /**
   * False once anything that this view returned has changed. Costs nothing if nothing changed since the view
   * was opened. Projections are not covered: a row that was found by one must be matched again. Never throws.
   */
  holds(): boolean
  /**
   * Calls the view's `onLookup`, as a lookup does. Call it when a request reads a row of a projection, since
   * that row may have changed after the request was routed.
   */
  noteLookup?(): void
  /** The position when the view was opened. */
  readonly position: Position
}

/** A lookup rejects with {LookupUnavailable} if the datastore would have to be queried but is unavailable. */
export interface Catalog {
  /**
   * Returns the newest position that this thread has applied.
   * @throws {LookupUnavailable} as `view`
   */
  position(): Position
  /**
   * Resolves once this thread has applied `position`, and requests a pull of the log. Resolves also when
   * `signal` aborts or the thread loses its connection to the agent (the main thread); a new view shows
   * which. The caller bounds the number of waiters.
   * @throws {LookupUnavailable} as `view`
   */
  waitForPosition(position: Position, signal: AbortSignal): Promise<void>
  /**
   * @param onLookup  called when a lookup of the view has ended, before its caller gets the result; it must
   *   not throw
   * @throws {LookupUnavailable} if this thread receives no changes, so that even projections may be stale
   */
  view(onLookup?: () => void): View
}

/**
 * An in-memory structure that follows a whole table, e.g. the router. It is patched in the tick that applies
 * an event.
 */
export interface Projection {
  /** Starts a replacement. The projection serves its current rows until `commit`. */
  rebuild(): ProjectionBuilder
  /** Applies the change of one row: `old` is null for a new row, `next` for a deleted one. */
  patch(old: Row | null, next: Row | null): void
}

export interface ProjectionBuilder {
  /** Returns the row to keep: the current object if the projection has an equal one. */
  add(row: Row): Row
  /** Replaces all rows in one step. Called once at most. */
  commit(): void
}

/**
 * Called in the middle of a change, so it must not read the catalog.
 * @param changes  undefined if any row of the table may have changed
 */
export type RowListener = (changes: readonly RowChange[] | undefined) => void

/** Returns a function that stops watching. */
export type WatchRows = (table: Table, listener: RowListener) => () => void

export type { Lookup, RowChange, Table }
