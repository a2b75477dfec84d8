// Throttles repeated log lines: a plugin that fails on every request must not fill the disk.
import type { Clock } from '../clock.ts'

export class LogThrottle {
  readonly #clock: Clock
  readonly #everyMs: number
  readonly #lines = new Map<string, { at: number; suppressed: number }>()

  /** @param everyMs  minimum time between two lines of one subject */
  constructor(clock: Clock, everyMs = 10_000) {
    this.#clock = clock
    this.#everyMs = everyMs
  }

  /**
   * Calls `write` unless `subject` was logged in the last `everyMs`. `write` gets the number of lines
   * suppressed since then. Subjects consist of plugin names, API ids and error codes, so their number is
   * bounded by the number of rows.
   */
  log(subject: string, write: (suppressed: number) => void): void {
    const now = this.#clock.monotonic()
    const before = this.#lines.get(subject)
    if (before && now - before.at < this.#everyMs) {
      before.suppressed++
      return
    }
    this.#lines.set(subject, { at: now, suppressed: 0 })
    write(before?.suppressed ?? 0)
  }
}
