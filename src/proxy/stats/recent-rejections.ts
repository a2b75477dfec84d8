// The most recent requests that failed or were rejected.
//
// Invariant: failures (status 500 and above) and rejections (below 500) have separate capacities, so no
// number of 404s can evict a 502.
import type { RequestRecord } from '../../reports/request-record.ts'
import { type EndedRequest, recordOf, verifiedConsumerOf, withoutRows } from './ended-request.ts'

export interface RecentCapacity {
  readonly failures: number
  readonly refusals: number
}

/**
 * How many requests a node keeps. Failures get more capacity, since operators investigate them hours later.
 */
const keptMax: RecentCapacity = { failures: 500, refusals: 100 }

/** How many consumers' last rejections a node keeps. */
const consumersMax = 1000

/** Requests are of one kind if they have the same route, status, plugin and denial. */
interface Kind extends Pick<RequestRecord, 'status'> {
  readonly route: { readonly id: string } | null | undefined
  readonly plugin: string | null | undefined
  readonly denial?: string | undefined
}

/**
 * The last rejection of each consumer. Anyone can claim to be a consumer, so claims have their own capacity,
 * and never replace the rejection of a verified consumer.
 */
export class LastRejections<Entry> {
  readonly #timeOf: (entry: Entry) => number
  readonly #verified = new Map<unknown, Entry>()
  readonly #claimed = new Map<unknown, Entry>()

  constructor(timeOf: (entry: Entry) => number) {
    this.#timeOf = timeOf
  }

  /** Takes the ids of the verified and the claimed consumer. An entry without either is ignored. */
  add(entry: Entry, verified: unknown, claimed: unknown): void {
    const [entries, id] = verified ? [this.#verified, verified] : [this.#claimed, claimed]
    const known = entries.get(id)
    if (!id || (known && this.#timeOf(known) > this.#timeOf(entry))) return
    entries.delete(id)
    if (entries.set(id, entry).size > consumersMax) entries.delete(entries.keys().next().value)
  }

  remove(isObsolete: (entry: Entry) => boolean): void {
    for (const entries of [this.#verified, this.#claimed])
      for (const [id, entry] of entries) if (isObsolete(entry)) entries.delete(id)
  }

  get all(): Entry[] {
    return [...this.#verified.values(), ...this.#claimed.values()]
  }
}

export class RecentRejections {
  /** Oldest first. The lists are only trimmed occasionally, which spreads the cost over many requests. */
  readonly #entries: Record<keyof RecentCapacity, (Kind & { readonly request: EndedRequest })[]> = {
    failures: [],
    refusals: [],
  }
  #last = new LastRejections(arrivalOf)

  record(ended: EndedRequest): void {
    const request = withoutRows(ended)
    const { outcome: status, routeRow: route, plugin, denial } = request
    const category = categoryOf(status)
    if (isRejection(status)) this.#last.add(request, verifiedConsumerOf(request), denial?.consumer)
    const entry = { status, route, plugin, denial: denial?.message, request }
    if (this.#entries[category].push(entry) >= 2 * keptMax[category])
      this.#entries[category] = keepRecent(this.#entries[category])
  }

  /** Returns the requests since the last call, oldest first. */
  take(): readonly RequestRecord[] {
    const taken = keepRecent(Object.values(this.#entries).flatMap((entries) => entries.splice(0)))
    const requests = new Set([...taken.map(({ request }) => request), ...this.#last.all])
    this.#last = new LastRejections(arrivalOf)
    return [...requests].map(recordOf).sort((one, other) => one.at - other.at)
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
  const keyOf = ({ route, status, plugin, denial }: Kind) => `${route?.id} ${status} ${plugin} ${denial}`
  const kinds = [...Map.groupBy(newestFirst, keyOf).values()]
  const chosen = new Set<Entry>()
  const share = Math.min(count / 2, newestFirst.length)
  for (let round = 0; chosen.size < share; round++)
    for (const kind of kinds) if (round < kind.length && chosen.size < share) chosen.add(kind[round] as Entry)
  for (const one of newestFirst) if (chosen.size < count) chosen.add(one)
  return chosen
}

function arrivalOf({ receivedAt }: EndedRequest): number {
  return receivedAt
}

export function isRejection(status: number): boolean {
  return status >= 400 && status < 500
}

function categoryOf(status: number): keyof RecentCapacity {
  return status >= 500 ? 'failures' : 'refusals'
}
