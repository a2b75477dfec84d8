// The most recent requests that failed or were rejected.
//
// Invariant: failures (status 500 and above) and rejections (below 500) have separate capacities, so no
// number of 404s can evict a 502.
import type { RequestRecord } from '../../reports/request-record.ts'
import { type EndedRequest, recordOf } from './ended-request.ts'

export interface RecentCapacity {
  readonly failures: number
  readonly refusals: number
}

/**
 * How many requests a node keeps. Failures get more capacity, since operators investigate them hours later.
 */
const keptMax: RecentCapacity = { failures: 500, refusals: 100 }

/** Requests are of one kind if they have the same route and status. */
type Kind = Pick<RequestRecord, 'status'> & { readonly route: { readonly id: string } | null | undefined }

export class RecentRejections {
  /** Oldest first. The lists are only trimmed occasionally, which spreads the cost over many requests. */
  readonly #entries: Record<keyof RecentCapacity, (Kind & { readonly request: EndedRequest })[]> = {
    failures: [],
    refusals: [],
  }

  record(request: EndedRequest): void {
    const { outcome: status, routeRow: route } = request
    const category = categoryOf(status)
    if (this.#entries[category].push({ status, route, request }) >= 2 * keptMax[category])
      this.#entries[category] = keepRecent(this.#entries[category])
  }

  /** Returns the requests since the last call, oldest first. */
  take(): readonly RequestRecord[] {
    const taken = keepRecent(Object.values(this.#entries).flatMap((entries) => entries.splice(0)))
    return taken.map(({ request }) => recordOf(request)).sort((one, other) => one.at - other.at)
  }
}

/**
 * Returns the requests that fit into `capacity`.
 * @param all  oldest first, as is the result
 */
export function keepRecent<Entry extends Kind>(all: readonly Entry[], capacity = keptMax): Entry[] {
  const byCategory = Map.groupBy(all.toReversed(), ({ status }) => categoryOf(status))
  const kept = new Set(
    [...byCategory].flatMap(([name, newestFirst]) => [...choose(newestFirst, capacity[name])]),
  )
  return all.filter((one) => kept.has(one))
}

/**
 * Half of the capacity is filled round-robin from each kind, so that a flood on one route does not hide why
 * another route fails. The newest requests get the other half.
 */
function choose<Entry extends Kind>(newestFirst: readonly Entry[], count: number): Set<Entry> {
  const kinds = [...Map.groupBy(newestFirst, ({ route, status }) => `${route?.id} ${status}`).values()]
  const chosen = new Set<Entry>()
  const share = Math.min(count / 2, newestFirst.length)
  for (let round = 0; chosen.size < share; round++)
    for (const kind of kinds) if (round < kind.length && chosen.size < share) chosen.add(kind[round] as Entry)
  for (const one of newestFirst) if (chosen.size < count) chosen.add(one)
  return chosen
}

function categoryOf(status: number): keyof RecentCapacity {
  return status >= 500 ? 'failures' : 'refusals'
}
