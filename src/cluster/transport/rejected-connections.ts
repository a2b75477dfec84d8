// Counts rejected connections, and limits the log lines about them, since their number is up to the clients.
import type { Clock } from '../../base/clock.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { SharedCounters } from '../../base/threads/shared-counters.ts'
import { handshakeFailureReasons, rejectionReasons, type TransportStats } from './transport.ts'

export class RejectedConnections {
  readonly #counters = new SharedCounters([...handshakeFailureReasons, ...rejectionReasons])
  readonly #throttle: LogThrottle
  readonly #logger: Logger

  constructor(clock: Clock, logger: Logger) {
    this.#throttle = new LogThrottle(clock)
    this.#logger = logger
  }

  get counts(): TransportStats['refused'] {
    return this.#counters.all()
  }

  /** @param fields  log fields, e.g. `{ from: '10.0.0.7:51234' }` */
  add(reason: keyof TransportStats['refused'], fields: Readonly<Record<string, unknown>>): void {
    this.#counters.add(reason)
    this.#throttle.log(reason, (suppressed) => {
      this.#logger.warn('connection refused', { reason, ...fields, sinceLastLine: suppressed + 1 })
    })
  }
}
