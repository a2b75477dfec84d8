// Counts of requests by status and latency, for all requests of a node, for each route, or for each target.
import type { TrafficFigures } from '../../reports/cluster-activity.ts'

/**
 * The 5xx count, the 4xx count, and then the request count of each latency bucket. This layout is sent
 * between nodes.
 */
export type Counts = readonly number[]

/** Upper bounds of a route's buckets, in ms. With 11 buckets, an hour of 1,000 routes takes 4.1 MB. */
export const routeBoundsMs = [1, 3, 10, 25, 50, 100, 250, 1000, 3000, 10_000]

const errorsAt = 0
const clientErrorsAt = 1
const bucketsAt = 2

/** Length of the counts of one route. */
export const routeCountsLength = bucketsAt + routeBoundsMs.length + 1

/** The maximum number of routes in one traffic sample. */
export const routesMax = 1000

export type CountsEntry<Id = string> = readonly [id: Id, counts: Counts]

/**
 * Counts by route or by target. It holds up to twice `routesMax` of them, then drops the less busy half. So
 * an entry that becomes busy is always tracked, but the counts of quiet entries may be too low.
 */
export class BusiestCounts<Id = string> {
  #byId = new Map<Id, number[]>()

  count(id: Id, status: number, ms: number): void {
    const counts = this.#countsOf(id)
    let bucket = 0
    while (bucket < routeBoundsMs.length && ms > (routeBoundsMs[bucket] as number)) bucket++
    ;(counts[bucketsAt + bucket] as number)++
    if (status >= 400) (counts[status >= 500 ? errorsAt : clientErrorsAt] as number)++
  }

  add([id, added]: CountsEntry<Id>): void {
    const counts = this.#countsOf(id)
    for (const [i, count] of added.entries()) (counts[i] as number) += count
  }

  get(id: Id): Counts | undefined {
    return this.#byId.get(id)
  }

  /** Returns up to `routesMax` entries, the busiest first. */
  busiest(): [id: Id, counts: number[]][] {
    const ranked = [...this.#byId].map((entry) => ({ entry, requests: requestsIn(entry[1]) }))
    ranked.sort((one, other) => other.requests - one.requests)
    return ranked.slice(0, routesMax).map(({ entry }) => entry)
  }

  /** Returns the busiest entries, and starts again at zero. */
  take(): readonly CountsEntry<Id>[] {
    const taken = this.busiest()
    this.#byId = new Map()
    return taken
  }

  #countsOf(id: Id): number[] {
    const known = this.#byId.get(id)
    if (known) return known
    if (this.#byId.size >= 2 * routesMax) this.#byId = new Map(this.busiest())
    const counts = new Array<number>(routeCountsLength).fill(0)
    this.#byId.set(id, counts)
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

export function clientErrorsIn(counts: Counts): number {
  return counts[clientErrorsAt] ?? 0
}

/** @param ms  one of `routeBoundsMs` */
export function slowerThan(counts: Counts, ms: number): number {
  return counts.slice(bucketsAt + routeBoundsMs.indexOf(ms) + 1).reduce((sum, count) => sum + count, 0)
}

export function figuresOf(counts: Counts, boundsMs: readonly number[]): TrafficFigures {
  const buckets = counts.slice(bucketsAt)
  return {
    requests: requestsIn(counts),
    errors: counts[errorsAt] ?? 0,
    client_errors: clientErrorsIn(counts),
    p50_ms: quantileOf(buckets, boundsMs, 0.5),
    p99_ms: quantileOf(buckets, boundsMs, 0.99),
  }
}

/** Interpolates within a bucket, as Prometheus' `histogram_quantile` does. Returns null without values. */
export function quantileOf(
  buckets: readonly number[],
  bounds: readonly number[],
  quantile: number,
): number | null {
  let rank = quantile * buckets.reduce((sum, count) => sum + count, 0)
  for (const [i, count] of buckets.entries()) {
    const lower = bounds[i - 1] ?? 0
    if (count > 0 && rank <= count)
      return Number((lower + ((bounds[i] ?? lower) - lower) * (rank / count)).toPrecision(3))
    rank -= count
  }
  return null
}
