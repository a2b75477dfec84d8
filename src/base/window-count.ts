// Arithmetic for rate-limit windows of any size. Windows start at the multiples of their size since 1970.

export interface WindowLimit {
  readonly seconds: number
  /** A whole number from 1. */
  readonly limit: number
}

export interface WindowCount {
  readonly seconds: number
  readonly current: number
  /** The count of the window before. It is 0 for a fixed window. */
  readonly previous: number
  /** Time until the current window ends. */
  readonly leftMs: number
}

/**
 * Estimates the requests of the last `seconds`, which end with the present millisecond. It rounds down, so
 * that a client that sends evenly at its limit is never refused.
 */
export function usedOf({ seconds, current, previous, leftMs }: WindowCount): number {
  const overlapMs = Math.max(0, leftMs - 1)
  return current + Math.floor((previous * overlapMs) / (seconds * 1000))
}

/**
 * Returns the requests that the tightest limit still allows; below 0 if it is exceeded. Both lists have the
 * same order.
 */
export function roomOf(counts: readonly WindowCount[], windows: readonly WindowLimit[]): number {
  return Math.min(...windows.map(({ limit }, i) => limit - usedOf(counts[i] as WindowCount)))
}

export function withAdded(counts: readonly WindowCount[], times: number): WindowCount[] {
  return counts.map((count) => ({ ...count, current: count.current + times }))
}

/** Returns the time until a request fits under `limit`, if no other request is counted meanwhile. */
export function waitMsOf(count: WindowCount, limit: number, slides: boolean): number {
  const { seconds, current, previous, leftMs } = count
  if (usedOf(count) < limit) return 0
  if (!slides) return leftMs
  const sizeMs = seconds * 1000
  if (current < limit) return leftMs - Math.ceil(((limit - current) * sizeMs) / previous)
  // The current window must first become the previous one, and then fade.
  return leftMs + sizeMs - Math.ceil((limit * sizeMs) / current)
}
