// Polls the response counts of all nodes after a change, to find out whether failures have risen.
import type { Clock } from '../../base/clock.ts'
import type { ResponseList } from '../../reports/cluster-activity.ts'
import type { TouchedRoute } from '../../reports/configuration-change.ts'
import { checkForRegression, type RegressionResult } from './regression-check.ts'
import { ResponseTally, sumNodes } from './response-tally.ts'

export interface WatchOptions {
  readonly routes: readonly TouchedRoute[]
  /** The response counts from just before the change. */
  readonly before: ResponseList
  readonly durationMs: number
  /** @param openMs  the time since the change; requests that have been open for longer began before it */
  readonly read: (since: number, openMs: number) => Promise<ResponseList>
  readonly clock: Clock
  /** Ends the watch early. */
  readonly signal: AbortSignal
}

export interface WatchResult extends RegressionResult {
  readonly watchedMs: number
  /** The nodes that did not respond to the last successful poll. */
  readonly unanswered: readonly string[]
  /** The error from the last poll, if it failed. */
  readonly failure?: unknown
}

/** Nodes keep an hour of samples, and a reading can begin minutes before the change. */
export const maxWatchMs = 30 * 60_000
export const readIntervalMs = 1000
/**
 * Most failures show up immediately, and later polls cost the nodes more. So the pause between polls grows to
 * this fraction of the time watched.
 */
const pauseFraction = 0.1

/**
 * Ends after `durationMs`, or at the first severe rise. Counts are cumulative, so the next poll makes up for
 * a failed one.
 */
export async function watchResponses(options: WatchOptions): Promise<WatchResult> {
  const { routes, durationMs, read, clock, signal } = options
  const before = sumNodes(options.before.data)
  const tally = new ResponseTally()
  const startMs = clock.monotonic()
  let { unanswered } = options.before
  for (;;) {
    let failure: unknown
    try {
      const reading = await read(options.before.since, Math.ceil(clock.monotonic() - startMs))
      tally.add(reading)
      unanswered = reading.unanswered
    } catch (error) {
      failure = error
    }
    const watchedMs = clock.monotonic() - startMs
    const result = checkForRegression({ routes, before, after: tally.responses })
    const isOver = watchedMs >= durationMs || result.rises.some(({ isSevere }) => isSevere)
    if (isOver || signal.aborted) return { ...result, watchedMs, unanswered, failure }
    const pauseMs = Math.max(readIntervalMs, watchedMs * pauseFraction)
    await clock.sleep(Math.ceil(Math.min(pauseMs, durationMs - watchedMs)), signal)
  }
}
