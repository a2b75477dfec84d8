// Tracks the pushes that other nodes have announced. Postgres notifies at the commit, before the writer can
// push, so without announcements every node would read each change from the log.
//
// Invariant: a notification is never dropped, and waits only for pushes that were announced before it
// arrived. So a change by psql, by an older version, or by a node that cannot reach this one is read at once.
import type { Clock, Timer } from '../../base/clock.ts'

/** A notice without parameters, sent right before a commit. Older versions ignore it. */
export const announceMethod = 'announce'

/**
 * Bounds the delay if a writer freezes or is cut off between its announcement and its push, which are a few
 * ms apart.
 */
export const announcedWithinMs = 100

interface Announcement {
  readonly writer: string
  readonly timer: Timer
  readonly ended: PromiseWithResolvers<void>
}

export class AnnouncedPushes {
  readonly #clock: Clock
  /** Oldest first. */
  readonly #open = new Set<Announcement>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  onAnnounced(writer: string): void {
    const timer = this.#clock.after(announcedWithinMs, () => this.#end(announcement))
    const announcement: Announcement = { writer, timer, ended: Promise.withResolvers() }
    this.#open.add(announcement)
  }

  /** Ends the oldest announcement of the writer. */
  onPushed(writer: string): void {
    const oldest = this.#open.values().find((announcement) => announcement.writer === writer)
    if (oldest) this.#end(oldest)
  }

  /** Ends all announcements of the writer, since its pushes may be lost with the connection. */
  onConnectionChanged(writer: string): void {
    for (const announcement of this.#open) if (announcement.writer === writer) this.#end(announcement)
  }

  /**
   * Calls `act` once the pushes announced so far have arrived or are overdue; synchronously if none is
   * announced.
   */
  afterAll(act: () => void): void {
    if (this.#open.size === 0) act()
    else void Promise.all(Array.from(this.#open, ({ ended }) => ended.promise)).then(act)
  }

  #end(announcement: Announcement): void {
    this.#open.delete(announcement)
    announcement.timer.cancel()
    announcement.ended.resolve()
  }
}
