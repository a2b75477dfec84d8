// Measures the time from the commit of a change to its application here, by delivery path.
import type { Clock, ClockReading } from '../../base/clock.ts'
import { Histogram } from '../../base/histogram.ts'
import { committedAt, type LogEvent } from '../../event-log/event.ts'
import { type DeliveryPath, deliveryPaths } from '../../event-log/event-log.ts'

/** The histogram's buckets range from a push on the same machine to a read after an outage. */
const boundsMs = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10_000, 60_000]

/** Holds the ms that the last change took to arrive, by delivery path. */
export type LastTimes = Partial<Record<DeliveryPath, number>>

export class DeliveryTimes {
  readonly histograms: Readonly<Record<DeliveryPath, Histogram>>
  readonly #clock: Clock
  readonly #last: LastTimes = {}
  /**
   * Bounds of the difference between the database's clock and this machine's; undefined before the first
   * heartbeat.
   */
  #offsetMs: { readonly least: number; readonly most: number } | undefined

  constructor(clock: Clock) {
    this.#clock = clock
    this.histograms = Object.fromEntries(
      deliveryPaths.map((path) => [path, new Histogram(boundsMs)]),
    ) as Record<DeliveryPath, Histogram>
  }

  get lastMs(): LastTimes {
    return { ...this.#last }
  }

  /**
   * Records that the database's clock showed `now` between `sentAt` and this call. A slow response keeps the
   * bounds from earlier responses, unless it contradicts them: then a clock has drifted or was set.
   */
  setDatabaseTime(now: number, sentAt: ClockReading): void {
    const measured = { least: now - this.#clock.now(), most: now - sentAt.wall }
    const known = this.#offsetMs ?? measured
    const both = { least: Math.max(known.least, measured.least), most: Math.min(known.most, measured.most) }
    this.#offsetMs = both.least <= both.most ? both : measured
  }

  /** Estimates the time on the database's clock; undefined before the first heartbeat. */
  databaseTime(): number | undefined {
    const offset = this.#offsetMs
    return offset && this.#clock.now() + (offset.least + offset.most) / 2
  }

  record(events: readonly LogEvent[], path: DeliveryPath): void {
    const [at, now] = [events[0] && committedAt(events[0]), this.databaseTime()]
    if (at === undefined || now === undefined) return
    const tookMs = Math.max(0, now - at)
    this.#last[path] = tookMs
    this.histograms[path].observe(tookMs)
  }
}
