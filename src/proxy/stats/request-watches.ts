// A worker's part of `troop tail`: it counts the requests that fit each viewer's filter, and holds a few of
// them until the agent takes them. The agent also ends the watches, so a worker needs no timer.
import { matchesFilter, type RequestFilter } from '../../reports/request-filter.ts'
import type { RequestRecord } from '../../reports/request-record.ts'
import { type EndedRequest, filteredOf, recordOf } from './ended-request.ts'

export interface WatchOrder {
  readonly id: string
  readonly filter: RequestFilter
  /** Until the next order, further requests are only counted. */
  readonly recordsMax: number
}

/** The requests since the last order of a watch. */
export interface WatchedRequests {
  /** True if the watch begins with this order. */
  readonly isNew: boolean
  readonly matched: number
  readonly records: readonly RequestRecord[]
}

interface Watch {
  readonly order: WatchOrder
  matched: number
  readonly requests: EndedRequest[]
}

export class RequestWatches {
  readonly #watches = new Map<string, Watch>()

  get isEmpty(): boolean {
    return this.#watches.size === 0
  }

  /** Starts or continues a watch. */
  take(order: WatchOrder): WatchedRequests {
    const before = this.#watches.get(order.id)
    this.#watches.set(order.id, { order, matched: 0, requests: [] })
    return { isNew: !before, matched: before?.matched ?? 0, records: before?.requests.map(recordOf) ?? [] }
  }

  end(id: string): void {
    this.#watches.delete(id)
  }

  offer(request: EndedRequest): void {
    const filtered = filteredOf(request)
    for (const watch of this.#watches.values())
      if (matchesFilter(watch.order.filter, filtered) && watch.matched++ < watch.order.recordsMax)
        watch.requests.push(request)
  }
}
