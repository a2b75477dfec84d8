// Counts the requests that the gateway has rejected with 4xx. An accepted request is never counted here.
import { type BusiestCounts, requestsIn, routesMax } from './traffic-counts.ts'

/** Rejections with a consumer are a kind of their own, so that an anonymous flood does not hide them. */
export interface RejectionKind {
  readonly route: string
  readonly plugin: string | null
  /** The id of a verified or claimed consumer that was rejected; null for anonymous callers. */
  readonly consumer: string | null
  /** True for 429. */
  readonly isLimit: boolean
}

export interface Rejection extends RejectionKind {
  readonly at: number
  /** The change number at which the request was matched. */
  readonly position: number
}

/** The first rejection of a kind at a change number, and the number of all. */
export interface RejectionCount extends Rejection {
  /** See `kindKey`. */
  readonly key: string
  count: number
  /** The requests that the route had accepted before the first rejection. */
  readonly acceptedBefore: number
}

/** Further changes in a minute join the last count of their kind. */
export const positionsMax = 3

export function kindKey({ route, plugin, consumer, isLimit }: RejectionKind): string {
  return `${route} ${plugin} ${consumer === null} ${isLimit}`
}

export class RejectionCounts {
  readonly #routeCounts: BusiestCounts
  #byRoute = new Map<string, RejectionCount[]>()

  /** @param routeCounts  must be taken at the same time as these counts */
  constructor(routeCounts: BusiestCounts) {
    this.#routeCounts = routeCounts
  }

  /** @param rejection  a request that `routeCounts` has already counted */
  count(rejection: Rejection): void {
    const { route, position } = rejection
    const counts = this.#byRoute.get(route) ?? []
    const key = kindKey(rejection)
    const known = counts.filter((count) => count.key === key)
    const last = known.at(-1)
    if (last && (position <= last.position || known.length >= positionsMax)) last.count++
    else if (counts.length > 0 || this.#byRoute.size < 2 * routesMax) {
      const rejected = counts.reduce((sum, { count }) => sum + count, 1)
      const acceptedBefore = Math.max(0, requestsIn(this.#routeCounts.get(route) ?? []) - rejected)
      this.#byRoute.set(route, [...counts, { ...rejection, key, count: 1, acceptedBefore }])
    }
  }

  /** Returns the counts, and starts again at zero. */
  take(): readonly RejectionCount[] {
    const taken = [...this.#byRoute.values()].flat()
    this.#byRoute = new Map()
    return taken
  }
}
