// Counts the requests that the gateway has rejected with 4xx. An accepted request is never counted here.
import { type BusiestCounts, requestsIn, routesMax } from './traffic-counts.ts'

/** Rejections with a consumer are a kind of their own, so that an anonymous flood does not hide them. */
export interface RejectionKind {
  readonly route: string
  readonly plugin: string | null
  readonly hasConsumer: boolean
  /** True for 429. */
  readonly isLimit: boolean
}

export interface Rejection extends Omit<RejectionKind, 'hasConsumer'> {
  /** The id of a verified or claimed consumer that was rejected; null for anonymous callers. */
  readonly consumer: string | null
  readonly at: number
  /** The change number at which the request was matched. */
  readonly position: number
}

/** The state of a majority vote (Boyer and Moore): at least `lead` of some rejections were of `consumer`. */
export interface ConsumerVote {
  consumer: string | null
  lead: number
}

/** The first rejection of a kind at a change number, and the number of all. */
export interface RejectionCount extends RejectionKind, ConsumerVote, Pick<Rejection, 'at' | 'position'> {
  count: number
  /** The requests that the route had accepted before the first rejection. */
  readonly acceptedBefore: number
}

/** Further changes in a minute join the last count of their kind. */
export const positionsMax = 3

export function kindKey({ route, plugin, hasConsumer, isLimit }: RejectionKind): string {
  return `${route} ${plugin} ${hasConsumer} ${isLimit}`
}

export function addVotes(vote: ConsumerVote, consumer: string | null, votes: number): void {
  vote.lead += vote.consumer === consumer ? votes : -votes
  if (vote.lead < 0) [vote.consumer, vote.lead] = [consumer, -vote.lead]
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
    const { route, plugin, consumer, isLimit, position } = rejection
    const hasConsumer = consumer !== null
    const counts = this.#byRoute.get(route) ?? []
    const known = counts.filter(
      (one) => one.plugin === plugin && one.hasConsumer === hasConsumer && one.isLimit === isLimit,
    )
    const last = known.at(-1)
    if (last && (position <= last.position || known.length >= positionsMax)) {
      last.count++
      addVotes(last, consumer, 1)
      return
    }
    if (this.#byRoute.size > 2 * routesMax) this.#dropQuietRoutes()
    const rejected = counts.reduce((sum, { count }) => sum + count, 1)
    const acceptedBefore = Math.max(0, requestsIn(this.#routeCounts.get(route) ?? []) - rejected)
    this.#byRoute.set(route, [...counts, { ...rejection, hasConsumer, count: 1, lead: 1, acceptedBefore }])
  }

  /** Returns the counts, and starts again at zero. */
  take(): readonly RejectionCount[] {
    const taken = [...this.#byRoute.values()].flat()
    this.#byRoute = new Map()
    return taken
  }

  /** Forgets the routes that `routeCounts` has dropped. */
  #dropQuietRoutes(): void {
    for (const route of this.#byRoute.keys()) if (!this.#routeCounts.get(route)) this.#byRoute.delete(route)
  }
}
