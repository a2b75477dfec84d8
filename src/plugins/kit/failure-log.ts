// Counts failures of one kind, and logs the count periodically, with the latest error.
import type { LogFields } from '../../base/logs/logger.ts'
import { Throttle } from '../../base/throttle.ts'
import type { PluginHost } from '../api/host.ts'

/** Interval between log lines, so that a full disk or a dead server does not flood the log. */
const logIntervalMs = 10_000

export class FailureLog {
  readonly #throttle: Throttle
  readonly #write: (count: number, error: unknown) => void
  #count = 0
  #error: unknown

  /** @param fieldsOf  returns the fields of a line with that many failures */
  constructor(
    { clock, logger }: Pick<PluginHost, 'clock' | 'logger'>,
    message: string,
    fieldsOf: (count: number) => LogFields,
  ) {
    this.#write = (count, error) =>
      logger.error(message, { ...fieldsOf(count), ...(error !== undefined && { error }) })
    this.#throttle = new Throttle(clock, logIntervalMs, () => this.log())
  }

  /** @param error  the reason, if it is not a full queue */
  add(count: number, error?: unknown): void {
    this.#count += count
    this.#error = error ?? this.#error
    this.#throttle.call()
  }

  /** Logs the failures since the last line. */
  log(): void {
    if (this.#count > 0) this.#write(this.#count, this.#error)
    this.#count = 0
    this.#error = undefined
  }
}
