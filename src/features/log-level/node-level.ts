// The log level of one node: the setting `log_level`, or a temporary override.
import type { Clock, Timer } from '../../base/clock.ts'
import type { LogLevel, LogThreshold } from '../../base/logs/log-threshold.ts'
import type { Logger } from '../../base/logs/logger.ts'

/** Maps the log levels of Kong to those of Troop, as `log_level` does. */
const levels = {
  debug: 'debug',
  info: 'info',
  notice: 'info',
  warn: 'warn',
  error: 'error',
  crit: 'error',
  alert: 'error',
  emerg: 'error',
} as const

export type KongLevel = keyof typeof levels
export const kongLevels = Object.keys(levels) as KongLevel[]

interface NodeLevelDeps {
  readonly threshold: LogThreshold
  readonly clock: Clock
  readonly logger: Logger
}

export class NodeLevel {
  readonly #deps: NodeLevelDeps
  #setting: LogLevel
  #current: KongLevel
  #expiry: Timer | undefined

  constructor(setting: LogLevel, deps: NodeLevelDeps) {
    this.#deps = deps
    this.#setting = setting
    this.#current = setting
  }

  get current(): KongLevel {
    return this.#current
  }

  /** Replaces an earlier override and its duration. With 0 ms, the setting applies again at once. */
  override(level: KongLevel, forMs: number): void {
    this.#apply(forMs > 0 ? level : this.#setting)
    if (forMs > 0) this.#expiry = this.#deps.clock.after(forMs, () => this.#apply(this.#setting))
  }

  /** A changed setting ends an override, but a reload for another reason keeps it. */
  followSetting(setting: LogLevel): void {
    if (setting === this.#setting) return
    this.#setting = setting
    this.#apply(setting)
  }

  #apply(level: KongLevel): void {
    const { threshold, logger } = this.#deps
    this.#expiry?.cancel()
    if (level === this.#current) return
    const logChange = () => logger.info('log level changed', { from: this.#current, to: level })
    // The line explains a gap in the log, so it is written under the old or the new level, whichever allows
    // it.
    const logsBefore = threshold.admits('info')
    if (logsBefore) logChange()
    threshold.set(levels[level])
    if (!logsBefore) logChange()
    this.#current = level
  }
}
