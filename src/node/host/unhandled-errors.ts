// Keeps a thread running after a custom plugin has left a promise rejection unhandled or thrown in a timer.
import type { Clock } from '../../base/clock.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { PluginCounters } from '../../plugins/api/plugin-counters.ts'
import { culpritOf } from '../../plugins/api/plugin-scope.ts'

export interface UnhandledErrorsDeps {
  readonly clock: Clock
  readonly logger: Logger
  readonly counters: PluginCounters
  /** Gets the errors that may be Troop's own, and must terminate the thread. */
  readonly fail: (error: unknown) => void
}

/** Returns a listener for `uncaughtException`, to which Node also passes unhandled rejections. */
export function unhandledErrorListener(deps: UnhandledErrorsDeps): NodeJS.UncaughtExceptionListener {
  const { clock, logger, counters, fail } = deps
  const logThrottle = new LogThrottle(clock)
  return (error, origin) => {
    const culprit = culpritOf(error, origin === 'unhandledRejection')
    if (!culprit) return fail(error)
    counters.add('unhandledErrors')
    logThrottle.log(culprit.plugin ?? '', (suppressed) =>
      logger.error('a plugin has left an error unhandled', { ...culprit, error, keptBack: suppressed }),
    )
  }
}
