// Determines whether requests can go to one route before a change, and to another after it. A `Reach` is one
// combination of a route's hosts and paths (route-reach.ts).
import { isDeepStrictEqual } from 'node:util'
import { memoize } from '../../base/memoize.ts'
import type { RouteRow } from '../entity-rows.ts'
import { isStreamRoute } from '../stream-plugins.ts'
import { areMutuallyExclusive } from './route-overlap.ts'
import { pairsOf, type Reach, ReachIndex, reachesOf } from './route-reach.ts'

const otherConditions = ['headers', 'snis', 'sources', 'destinations', 'expression'] as const

export class RouteMoves {
  /** The number of comparisons so far, for a caller that bounds it. */
  comparisons = 0
  readonly #before: readonly Reach[]
  readonly #after: readonly Reach[]
  readonly #indexOf = memoize((reaches: readonly Reach[]) => new ReachIndex(reaches))

  constructor(before: readonly RouteRow[], after: readonly RouteRow[]) {
    this.#before = before.flatMap(reachesOf)
    this.#after = after.flatMap(reachesOf)
  }

  /** Yields the overlapping pairs of an old and a new reach in which a route has changed. */
  *candidates(isChanged: (route: RouteRow) => boolean): Generator<readonly [from: Reach, to: Reach]> {
    const { old = [], kept = [] } = Object.groupBy(this.#before, ({ route }) =>
      isChanged(route) ? 'old' : 'kept',
    )
    const changed = this.#after.filter(({ route }) => isChanged(route))
    for (const pairs of [pairsOf(old, this.#after), pairsOf(kept, changed)])
      for (const pair of pairs) {
        this.comparisons++
        yield pair
      }
  }

  /** True unless a route of higher rank takes all common requests of the pair, before or after the change. */
  canMove(from: Reach, to: Reach): boolean {
    if (!sharesListener(from, to) || areMutuallyExclusive(from.route, to.route)) return false
    const methods = [...(from.route.methods ?? []), ...(to.route.methods ?? []), 'any other']
    return methods
      .filter((method) => takesMethod(from, method) && takesMethod(to, method))
      .some(
        (method) => this.#wins(to, from, this.#after, method) && this.#wins(from, to, this.#before, method),
      )
  }

  /** Whether `reach` can get one of the requests that it shares with `other`. */
  #wins(reach: Reach, other: Reach, rivals: readonly Reach[], method: string): boolean {
    const { beginning } = reach.beginning.length > other.beginning.length ? reach : other
    const common = { ...(reach.host.includes('*') ? other : reach), beginning }
    for (const rival of this.#indexOf(rivals).overlapping(common)) {
      this.comparisons++
      if (outranks(rival, reach) && takesMethod(rival, method) && covers(rival, [reach, other])) return false
    }
    return true
  }
}

function sharesListener({ route: reach }: Reach, { route: other }: Reach): boolean {
  return isStreamRoute(reach)
    ? reach.protocols.some((name) => other.protocols.includes(name))
    : !isStreamRoute(other)
}

function takesMethod({ route: { methods } }: Reach, method: string): boolean {
  return !methods?.length || methods.includes(method)
}

/**
 * Stream routes have another ranking, so any overlap of two of them counts. So does a tie between routes
 * with other `protocols`, since each can get some requests.
 */
function outranks(reach: Reach, other: Reach): boolean {
  const lead = reach.tier - other.tier || reach.withinTier - other.withinTier
  return (
    !isStreamRoute(reach.route) &&
    !isStreamRoute(other.route) &&
    (lead === 0
      ? reach.route.id > other.route.id && isDeepStrictEqual(reach.route.protocols, other.route.protocols)
      : lead > 0)
  )
}

/** Whether each condition of a rival from `ReachIndex.overlapping` is implied by a condition of the pair. */
function covers({ route, host, path }: Reach, pair: readonly Reach[]): boolean {
  const follows = (field: (typeof otherConditions)[number] | 'hosts') =>
    Object.keys(route[field] ?? {}).length === 0 ||
    pair.some((reach) => isDeepStrictEqual(reach.route[field], route[field]))
  // The host of a reach lacks the port that its route may require.
  const hasHost =
    pair.some((reach) => reach.host === host) && !route.hosts?.some((name) => name.includes(':'))
  const hasPath = !path?.startsWith('~') || pair.some((reach) => reach.path === path)
  return hasPath && (hasHost || follows('hosts')) && otherConditions.every(follows)
}
