// The change log as the Admin API reads it, from the datastore and live from this node.
import type { Stamp } from '../../base/stamp.ts'
import type { LoggedChange, LogPage, LogRequest } from '../../event-log/event-pages.ts'

export interface LogWatcher {
  /** Receives applied events in order. Must not throw. */
  apply(events: readonly LoggedChange[]): void
  /** Applied events were skipped and have to be read; the history may have changed. Must not throw. */
  onGap(): void
}

export interface LogView {
  /**
   * Reads a page from the datastore.
   * @throws {DatastoreAway} or {DatastoreError}
   */
  read(request: LogRequest): Promise<LogPage>
  /** Returns the latest log position that this node has applied, with its digest. */
  applied(): Stamp
  /** Passes newly applied events to `watcher` until `end` is called. */
  watch(watcher: LogWatcher): { end(): void }
}
