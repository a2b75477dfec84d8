// A write that waits for a connection holds no lock. If its client gives up meanwhile, the client's next
// write can overtake it through another node, so the abandoned write must not run afterwards and overwrite
// it.
import type { ParameterizedContext } from 'koa'
import { systemClock } from '../../base/clock.ts'

/**
 * A write that gets its connection within this time still runs, since its client may simply not wait for
 * responses.
 */
const abandonAfterMs = 250

/** Returns `WriteOptions.isAbandoned` for a write that begins now. */
export function abandonmentOf({ res }: ParameterizedContext): () => boolean {
  const sinceMs = systemClock.monotonic()
  return () => res.destroyed && systemClock.monotonic() - sinceMs > abandonAfterMs
}
