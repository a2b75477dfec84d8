// The shared state of `ZoneComparison`, for each route of one upstream. All workers share this hash table,
// since one of many workers sees too few requests to decide quickly. It has no locks: a lost update does no
// harm.

/**
 * Indices into the numbers of a route, which all start at 0. Timestamps are on the monotonic clock. "Near" is
 * this node's zone, and "far" is any other zone.
 */
export const field = {
  key: 0,
  usedAt: 1,
  nearServers: 2,
  responses: 3,
  /** About one recent response in a hundred took longer. */
  peakMs: 4,
  normalMs: 5,
  normalUpdatedAt: 6,
  failureScore: 7,
  failingSince: 8,
  badAt: 9,
  badCost: 10,
  /** The near outcomes since the failure score was 0, and the recent share of bad outcomes. */
  outcomes: 11,
  badShare: 12,
  /** The far requests that were sent in advance, which further requests have yet to earn. */
  advancedFar: 13,
  /**
   * The evidence that the far side has at most a quarter of the near side's bad requests (a sequential test,
   * CUSUM).
   */
  evidence: 14,
  sentFar: 15,
  pausedUntil: 16,
} as const

export type RouteNumbers = Float64Array & Record<(typeof field)[keyof typeof field], number>

/** The table takes 136 kB, which the system allocates on first use. */
export const routesMax = 1024
/** A route that finds this many entries in use takes the entry that has been idle longest. */
const searchedMax = 16
const entryLength = Object.keys(field).length

export function createZoneMemory(): Float64Array {
  return new Float64Array(new SharedArrayBuffer(routesMax * entryLength * Float64Array.BYTES_PER_ELEMENT))
}

export function findRouteNumbers(memory: Float64Array, key: number): RouteNumbers {
  const entries = Array.from({ length: searchedMax }, (_, i) => {
    const start = ((key + i) % routesMax) * entryLength
    return memory.subarray(start, start + entryLength) as RouteNumbers
  })
  const known = entries.find((entry) => entry[field.key] === key)
  if (known) return known
  const idlest = entries.reduce((best, entry) => (entry[field.usedAt] < best[field.usedAt] ? entry : best))
  idlest.fill(0)[field.key] = key
  return idlest
}
