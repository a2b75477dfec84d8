// Logs the progress of long loads.
import type { Clock } from '../base/clock.ts'
import type { Logger } from '../base/logs/logger.ts'

/** Most loads end before the first line. */
const lineGapMs = 2000

export function createLoadProgressLogger(
  clock: Clock,
  logger: Logger,
): (sentence: string, loaded: number) => void {
  let lastMs = clock.monotonic()
  return (sentence, loaded) => {
    const now = clock.monotonic()
    if (now - lastMs < lineGapMs) return
    lastMs = now
    logger.info(sentence, { loaded })
  }
}
