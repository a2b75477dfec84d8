// Counts of requests by status and latency, for all requests of a node or for each route.
import type { TrafficFigures } from './cluster-activity.ts'

/** Errors, client errors, then the requests in each bucket of latency. Wire format. */
export type Counts = readonly number[]

/** Upper bounds of a route's buckets, in ms. With 11 buckets, an hour of 1,000 routes takes 4.1 MB. */
export const routeBoundsMs = [1, 3, 10, 25, 50, 100, 250, 1000, 3000, 10_000]

const errorsAt = 0
const clientErrorsAt = 1
const bucketsAt = 2

/** Length of the counts of one route. */
export const routeCountsLength = bucketsAt + routeBoundsMs.length + 1

/** Routes in a sample. */
export const routesMax = 1000

export type RouteEntry = readonly [id: string, counts: Counts]

/**
 * Holds up to twice `routesMax` routes, then drops the less busy half. So a route that gets busy always finds room, and the
 * counts of quiet routes may be too low.
 */
export class RouteCounts {
  #routes = new Map<string, number[]>()

  count(route: string, status: number, ms: number): void {
    const counts = this.#countsOf(route)
    let bucket = 0
    while (bucket < routeBoundsMs.length && ms > (routeBoundsMs[bucket] as number)) bucket++
    ;(counts[bucketsAt + bucket] as number)++
    if (status >= 400) (counts[status >= 500 ? errorsAt : clientErrorsAt] as number)++
  }

  add([route, added]: RouteEntry): void {
    const counts = this.#countsOf(route)
    for (const [i, count] of added.entries()) (counts[i] as number) += count
  }

  get(route: string): Counts | undefined {
    return this.#routes.get(route)
  }

  /** Returns up to `routesMax` routes, the busiest first. */
  busiest(): [id: string, counts: number[]][] {
    const ranked = [...this.#routes].map((entry) => ({ entry, requests: requestsIn(entry[1]) }))
    ranked.sort((one, other) => other.requests - one.requests)
    return ranked.slice(0, routesMax).map(({ entry }) => entry)
  }

  /** Returns the busiest routes, and starts again at zero. */
  take(): readonly RouteEntry[] {
    const taken = this.busiest()
    this.#routes = new Map()
    return taken
  }

  #countsOf(route: string): number[] {
    const known = this.#routes.get(route)
    if (known) return known
    if (this.#routes.size >= 2 * routesMax) this.#routes = new Map(this.busiest())
    const counts = new Array<number>(routeCountsLength).fill(0)
    this.#routes.set(route, counts)
    return counts
  }
}

export function countsOf(errors: number, clientErrors: number, buckets: readonly number[]): Counts {
  return [errors, clientErrors, ...buckets]
}

export function sumCounts(all: readonly Counts[]): Counts {
  const sum: number[] = []
  for (const counts of all) for (const [i, count] of counts.entries()) sum[i] = (sum[i] ?? 0) + count
  return sum
}

export function requestsIn(counts: Counts): number {
  let requests = 0
  for (let i = bucketsAt; i < counts.length; i++) requests += counts[i] as number
  return requests
}

export function figuresOf(counts: Counts, boundsMs: readonly number[]): TrafficFigures {
  const buckets = counts.slice(bucketsAt)
  return {
    requests: requestsIn(counts),
    errors: counts[errorsAt] ?? 0,
    client_errors: counts[clientErrorsAt] ?? 0,
    p50_ms: quantileOf(buckets, boundsMs, 0.5),
    p99_ms: quantileOf(buckets, boundsMs, 0.99),
  }
}

/** Interpolates within a bucket, as Prometheus' `histogram_quantile` does. Returns null without values. */
export function quantileOf(
  buckets: readonly number[],
  bounds: readonly number[],
  share: number,
): number | null {
  let rank = share * buckets.reduce((sum, count) => sum + count, 0)
  for (const [i, count] of buckets.entries()) {
    const lower = bounds[i - 1] ?? 0
    if (count > 0 && rank <= count)
      return Number((lower + ((bounds[i] ?? lower) - lower) * (rank / count)).toPrecision(3))
    rank -= count
  }
  return null
}
