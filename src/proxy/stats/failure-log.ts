// Writes the records of failed requests to the node's log, without filling the disk in an outage.
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { loggedRequestOf } from '../../reports/request-record.ts'
import { type EndedRequest, recordOf } from './ended-request.ts'

const periodMs = 10_000
/**
 * The maximum number of log lines per period for each route and reason, so that one route's outage does not
 * hide other failures.
 */
const kindLinesMax = 10
/**
 * The maximum number of log lines per period in total. At about 500 bytes a line, a worker then writes 5 KB a
 * second.
 */
const linesMax = 100

export class FailureLog {
  readonly #clock: Clock
  readonly #logger: Logger
  #periodEndsAt = Number.NEGATIVE_INFINITY
  #lines = 0
  readonly #linesByKind = new Map<string, number>()
  /** The number of failures that were suppressed since the last log line. */
  #suppressed = 0

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock
    this.#logger = logger
  }

  write(request: EndedRequest): void {
    if (!this.#takeLine(`${request.route ?? request.api} ${request.reason}`)) {
      this.#suppressed++
      return
    }
    // The logger gives each line a time of its own.
    const { time: _, ...fields } = loggedRequestOf(recordOf(request))
    this.#logger.warn('a request failed', { ...fields, keptBack: this.#suppressed })
    this.#suppressed = 0
  }

  #takeLine(kind: string): boolean {
    const now = this.#clock.monotonic()
    if (now >= this.#periodEndsAt) {
      this.#periodEndsAt = now + periodMs
      this.#lines = 0
      this.#linesByKind.clear()
    }
    const kindLines = this.#linesByKind.get(kind) ?? 0
    if (kindLines >= kindLinesMax || this.#lines >= linesMax) return false
    this.#linesByKind.set(kind, kindLines + 1)
    this.#lines++
    return true
  }
}
