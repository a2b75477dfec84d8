// Work that repeats in the background, one round at a time.
import type { Clock } from './clock.ts'

export interface Loop {
  /** Aborts when the loop is stopped. */
  readonly signal: AbortSignal
  /** Does nothing once the loop has been stopped. */
  start(): void
  /** Ends the current pause, or the next one if a round is running. */
  wake(): void
  /** Starts no further round. A round that is running is not awaited. */
  stop(): void
}

/**
 * @param round         resolves with the pause after it in ms, or with undefined to end; it must not reject
 * @param firstPauseMs  called at the start. Default: the first round begins at once.
 */
export function every(
  clock: Clock,
  round: (signal: AbortSignal) => Promise<number | undefined>,
  firstPauseMs?: () => number,
): Loop {
  const stopping = new AbortController()
  const { signal } = stopping
  let waking = new AbortController()
  async function run(): Promise<void> {
    if (firstPauseMs) await clock.sleep(firstPauseMs(), waking.signal)
    while (!signal.aborted) {
      if (waking.signal.aborted) waking = new AbortController()
      const pauseMs = await round(signal)
      if (pauseMs === undefined) return
      await clock.sleep(pauseMs, waking.signal)
    }
  }
  return {
    signal,
    start: () => void run(),
    wake: () => waking.abort(),
    stop() {
      stopping.abort()
      waking.abort()
    },
  }
}
