// The log for the Admin API: past events from the datastore, and new ones as this node applies them.

import type { LogView, LogWatcher } from '../../admin/server/log-view.ts'
import type { Keyring } from '../../base/keyring.ts'
import type { Stamp } from '../../base/stamp.ts'
import type { LogEvent, RowChange } from '../../event-log/event.ts'
import {
  type EventPages,
  type LogPage,
  type LogRequest,
  toLoggedChange,
} from '../../event-log/event-pages.ts'

/**
 * Watchers run in the tick that applies a change. Larger transactions are not passed on but read from the
 * log.
 */
const eventsMax = 100

export class EventFeed implements LogView {
  readonly #eventPages: Pick<EventPages, 'read'>
  readonly #keyring: Keyring
  readonly #watchers = new Set<LogWatcher>()
  #applied: Stamp = { position: -1, digest: '' }

  constructor(eventPages: Pick<EventPages, 'read'>, keyring: Keyring) {
    this.#keyring = keyring
    this.#eventPages = eventPages
  }

  read(request: LogRequest): Promise<LogPage> {
    return this.#eventPages.read(request)
  }

  applied(): Stamp {
    return this.#applied
  }

  watch(watcher: LogWatcher): { end(): void } {
    this.#watchers.add(watcher)
    return { end: () => this.#watchers.delete(watcher) }
  }

  /**
   * Passes on an applied transaction.
   * @param parsed  the change of each event, if the caller has them
   */
  apply(events: readonly LogEvent[], parsed?: readonly RowChange[]): void {
    const { position, digest } = events.at(-1) as LogEvent
    this.#applied = { position, digest }
    if (this.#watchers.size === 0) return
    const changes =
      events.length > eventsMax
        ? undefined
        : events.map((event, i) => toLoggedChange(event, this.#keyring, parsed?.[i]))
    for (const watcher of this.#watchers) {
      if (changes) watcher.apply(changes)
      else watcher.onGap()
    }
  }

  /** Called after a full reload, in which the history may have changed. */
  onReload(stamp: Stamp): void {
    this.#applied = stamp
    for (const watcher of this.#watchers) watcher.onGap()
  }
}
