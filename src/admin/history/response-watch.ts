// Polls the response counts of all nodes after a change, to find out whether failures have risen.
import type { Clock } from '../../base/clock.ts'
import type { ResponseList } from '../../reports/cluster-activity.ts'
import type { TouchedRoute } from '../../reports/configuration-change.ts'
import { type Judgement, judge } from './regression-check.ts'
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

export interface Watched extends Judgement {
  readonly watchedMs: number
  /** The nodes that the last successful reading lacks. */
  readonly unanswered: readonly string[]
  /** The error of the last reading, if that has failed. */
  readonly failure?: unknown
}

/** Nodes keep an hour of samples, and a reading can begin minutes before the change. */
export const watchMsMax = 30 * 60_000
export const readIntervalMs = 1000
/**
 * Most faults show at once. Later readings cost the nodes more, so the pauses grow to this part of the time
 * watched.
 */
const pauseShare = 0.1

/**
 * Ends after `durationMs`, or at the first severe rise. A reading that fails is made up for by the next one.
 */
export async function watchResponses(options: WatchOptions): Promise<Watched> {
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
    const judgement = judge({ routes, before, after: tally.responses })
    const isOver = watchedMs >= durationMs || judgement.rises.some(({ isSevere }) => isSevere)
    if (isOver || signal.aborted) return { ...judgement, watchedMs, unanswered, failure }
    const pauseMs = Math.max(readIntervalMs, watchedMs * pauseShare)
    await clock.sleep(Math.ceil(Math.min(pauseMs, durationMs - watchedMs)), signal)
  }
}
