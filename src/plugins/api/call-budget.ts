// Bounds the calls to other services that the plugins of one worker have open, so that a callee that hangs
// leaves capacity for other callees.

import { admits, type Capacity, capacityOf } from '../../base/admission.ts'
import type { Clock } from '../../base/clock.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Memory } from '../../base/threads/memory-budget.ts'
import { Refusal } from './plugin.ts'
import type { PluginCounters } from './plugin-counters.ts'

export interface CallBudgetOptions {
  readonly callsMax: number
  /** Default: unlimited. */
  readonly memory?: Memory
  readonly counters: PluginCounters
  readonly logger: Logger
  readonly clock: Clock
}

/**
 * The call was not sent. This does not mean that the callee is down, so a fail-open setting must not let the
 * request pass.
 */
export class TooManyCalls extends Refusal {
  constructor() {
    super(503, 'Too many calls to another service are open', { 'Retry-After': '1' })
  }
}

export class CallBudget {
  readonly #options: CallBudgetOptions
  readonly #capacity: Capacity
  readonly #byCallee = new Map<string, number>()
  readonly #logThrottle: LogThrottle
  #open = 0

  constructor(options: CallBudgetOptions) {
    this.#options = options
    this.#capacity = capacityOf(options.callsMax)
    this.#logThrottle = new LogThrottle(options.clock)
  }

  /**
   * Holds a slot while `call` runs.
   * @param callee  its host and port
   * @throws {TooManyCalls}
   */
  async run<T>(callee: string, call: () => Promise<T>): Promise<T> {
    const held = this.#byCallee.get(callee) ?? 0
    const hasMemory = this.#options.memory?.admits(this.#open, held) !== false
    if (!hasMemory || !admits(this.#capacity, this.#open, held)) throw this.#reject(callee, held)
    this.#count(callee, 1)
    try {
      return await call()
    } finally {
      this.#count(callee, -1)
    }
  }

  #count(callee: string, change: 1 | -1): void {
    const held = (this.#byCallee.get(callee) ?? 0) + change
    if (held === 0) this.#byCallee.delete(callee)
    else this.#byCallee.set(callee, held)
    this.#open += change
    this.#options.counters.add('callsOpen', change)
  }

  #reject(callee: string, open: number): TooManyCalls {
    const { counters, logger } = this.#options
    const message = 'requests answered 503: plugins have too many calls open to one server'
    counters.add('callsRefused')
    this.#logThrottle.log(message, (suppressed) =>
      logger.warn(message, { callee, open, keptBack: suppressed }),
    )
    return new TooManyCalls()
  }
}
