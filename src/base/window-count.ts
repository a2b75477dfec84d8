// Arithmetic for rate-limit windows of any size. Windows start at the multiples of their size since 1970.
//
// A sliding window adds to its own count the lower of two numbers for the previous window:
//
// - the share that still overlaps, as if the requests had been evenly spread;
// - the requests in those parts of it that still overlap entirely.
//
// The second number is never too high, so a client that keeps to its limit always passes.

/**
 * Each window is divided into this many equal parts. More would be more exact, but would not fit into an
 * entry of local-counters.ts.
 */
export const windowParts = 8

export interface WindowLimit {
  readonly seconds: number
  /** An integer, 1 or greater. */
  readonly limit: number
}

export interface WindowCount {
  readonly seconds: number
  readonly current: number
  /** The count of the previous window. It is 0 for a fixed window. */
  readonly previous: number
  /** Time until the current window ends. */
  readonly leftMs: number
  /**
   * One cumulative bucket per part of the window: the count that the window had when that part last ended. So
   * the buckets before the present part belong to the current window, and the rest to the previous window. An
   * unknown bucket is 0.
   */
  readonly marks: readonly number[]
}

/** Estimates the requests of the last `seconds`, which end with the present millisecond. */
export function usedOf({ seconds, current, previous, leftMs, marks }: WindowCount): number {
  const share = Math.floor((previous * (leftMs - 1)) / (seconds * 1000))
  const lowerBound = previous - (marks[partOf(seconds, leftMs)] ?? 0)
  return current + Math.max(0, Math.min(share, lowerBound))
}

/** Returns the index of the present part. */
export function partOf(seconds: number, leftMs: number): number {
  return windowParts - Math.ceil(leftMs / partMsOf(seconds))
}

export function partMsOf(seconds: number): number {
  return (seconds * 1000) / windowParts
}

/** Returns the count of a sliding window after `elapsedMs` without a request. */
export function windowAfter(count: WindowCount, elapsedMs: number): WindowCount {
  const { seconds } = count
  const sizeMs = seconds * 1000
  const age = Math.floor((sizeMs - count.leftMs + elapsedMs) / sizeMs)
  const leftMs = count.leftMs - elapsedMs + age * sizeMs
  const current = age === 0 ? count.current : 0
  const previous = age === 0 ? count.previous : age === 1 ? count.current : 0
  const part = partOf(seconds, leftMs)
  // The parts from this index on have ended meanwhile. An index below 0 lies in an earlier window.
  const first = partOf(seconds, count.leftMs) - age * windowParts
  const marks = count.marks.map((bucket, i) => {
    if (i < part) return i >= first ? current : bucket
    return i - windowParts >= first ? previous : bucket
  })
  return { seconds, current, previous, leftMs, marks }
}

/**
 * Returns the requests that the strictest limit still allows; below 0 if it is exceeded. Both lists have the
 * same order.
 */
export function remainingOf(counts: readonly WindowCount[], windows: readonly WindowLimit[]): number {
  return Math.min(...windows.map(({ limit }, i) => limit - usedOf(counts[i] as WindowCount)))
}

export function withAdded(counts: readonly WindowCount[], times: number): WindowCount[] {
  return counts.map((count) => ({ ...count, current: count.current + times }))
}

/** Returns the count of a sliding window with `times` more requests that came `ageMs` ago. */
export function withEarlier(count: WindowCount, times: number, ageMs: number): WindowCount {
  const { seconds, leftMs } = count
  // Parts are numbered from the start of the current window, so those of the previous one are negative.
  const arrivalPart = Math.floor((seconds * 1000 - leftMs - ageMs) / partMsOf(seconds))
  if (arrivalPart < -windowParts) return count
  const window = arrivalPart < 0 ? 'previous' : 'current'
  const added = Math.max(times, -count[window])
  const present = partOf(seconds, leftMs)
  const marks = count.marks.map((bucket, i) => {
    const part = i < present ? i : i - windowParts
    return part >= arrivalPart && part < 0 === arrivalPart < 0 ? Math.max(0, bucket + added) : bucket
  })
  return { ...count, [window]: count[window] + added, marks }
}

/** Returns the time until a request fits under `limit`, if no other request is counted meanwhile. */
export function waitMsOf(count: WindowCount, limit: number, slides: boolean): number {
  if (usedOf(count) < limit) return 0
  if (!slides) return count.leftMs
  const decayMs = decayMsOf(count, limit)
  const partMs = partMsOf(count.seconds)
  for (let waitMs = count.leftMs % partMs; waitMs < decayMs; waitMs += partMs)
    if (usedOf(windowAfter(count, waitMs)) < limit) return waitMs
  return decayMs
}

/** Returns the time until a request fits by the overlapping share alone. */
function decayMsOf({ seconds, current, previous, leftMs }: WindowCount, limit: number): number {
  const sizeMs = seconds * 1000
  if (current < limit) return leftMs - Math.ceil(((limit - current) * sizeMs) / previous)
  // The current window must first become the previous one, and then decay.
  return leftMs + sizeMs - Math.ceil((limit * sizeMs) / current)
}
