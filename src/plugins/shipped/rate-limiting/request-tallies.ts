// Counts each request once, even if `access` runs again after a configuration change.

import type { Ask, Counting, Tally } from '../../api/host.ts'
import { type AccessTools, andThen } from '../../api/plugin.ts'

/**
 * Like `Counting.take`, but returns the first tally for a request that was counted before. Rejected requests
 * were not counted and are checked again.
 */
export function takeOnce({ once }: AccessTools, counting: Counting, counter: Ask): Tally | Promise<Tally> {
  const { api, identifier } = counter
  const earlier = once('tallies', (): Counted[] => [])
  const store = 'store' in counting ? counting.store : counting
  const existing = earlier.find(
    (one) => one.store === store && one.api === api && one.identifier === identifier,
  )
  if (existing) return existing.tally
  return andThen(counting.take(counter), (tally) => {
    if (tally.counted) earlier.push({ store, api, identifier, tally })
    return tally
  })
}

interface Counted extends Pick<Ask, 'api' | 'identifier'> {
  readonly store: unknown
  readonly tally: Tally
}
