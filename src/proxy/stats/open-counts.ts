// Counts the requests that have no outcome yet. Workers count them only on demand, so this adds no cost to
// requests.

import { overdueMs, type Variant } from '../../reports/traffic-terms.ts'
import { routesMax } from './traffic-counts.ts'

/**
 * Of the `open` requests, `waiting` have no response headers yet, and `overdue` have waited longer than
 * `overdueMs`. See `ResponseCounts`.
 */
export type OpenCounts = {
  readonly route: string
  readonly variant: Variant | null
  open: number
  waiting: number
  overdue: number
}

/** @param waitedMs  undefined once the service has sent its response headers */
export function countOneOpen(
  route: string,
  variant: Variant | null,
  waitedMs: number | undefined,
): OpenCounts {
  const waiting = Number(waitedMs !== undefined)
  return { route, variant, open: 1, waiting, overdue: Number((waitedMs ?? 0) > overdueMs) }
}

/** Returns one entry for each route and variant, up to the `routesMax` with the most open requests. */
export function sumOpen(parts: readonly OpenCounts[]): OpenCounts[] {
  const sums = new Map<string, OpenCounts>()
  for (const part of parts) {
    const key = `${part.route} ${part.variant}`
    const sum = sums.get(key)
    if (!sum) sums.set(key, { ...part })
    else for (const name of ['open', 'waiting', 'overdue'] as const) sum[name] += part[name]
  }
  return [...sums.values()].sort((one, other) => other.open - one.open).slice(0, routesMax)
}
