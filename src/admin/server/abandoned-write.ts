// A write that waits for a connection holds no lock. If its client gives up meanwhile, the client's next
// write can overtake it through another node, and must not be undone afterwards.
import type { ParameterizedContext } from 'koa'
import { systemClock } from '../../base/clock.ts'

/** A write that gets its connection sooner is still made, since its client may not care for the response. */
const givenUpAfterMs = 250

/** Returns `WriteOptions.isAbandoned` for a write that begins now. */
export function abandonmentOf({ res }: ParameterizedContext): () => boolean {
  const sinceMs = systemClock.monotonic()
  return () => res.destroyed && systemClock.monotonic() - sinceMs > givenUpAfterMs
}
