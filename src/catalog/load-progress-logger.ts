// Logs the progress of long loads.
import type { Clock } from '../base/clock.ts'
import type { Logger } from '../base/logs/logger.ts'

/** The minimum time between log lines. Most loads finish before the first line is due. */
const lineGapMs = 2000

export function createLoadProgressLogger(
  clock: Clock,
  logger: Logger,
): (message: string, loaded: number) => void {
  let lastMs = clock.monotonic()
  return (message, loaded) => {
    const now = clock.monotonic()
    if (now - lastMs < lineGapMs) return
    lastMs = now
    logger.info(message, { loaded })
  }
}
