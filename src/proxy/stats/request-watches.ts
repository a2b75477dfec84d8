// A worker's part of `troop tail`. For each viewer's "watch", it counts the requests that match the filter,
// and keeps a few of them until the agent (the main thread) polls. The agent also ends the watches, so a
// worker needs no timer.
import { matchesFilter, type RequestFilter } from '../../reports/request-filter.ts'
import type { RequestRecord } from '../../reports/request-record.ts'
import { type EndedRequest, filteredOf, recordOf } from './ended-request.ts'

export interface WatchPoll {
  readonly id: string
  readonly filter: RequestFilter
  /** The maximum number of requests to keep. Until the next poll, further requests are only counted. */
  readonly recordsMax: number
}

/** The requests since the last poll of a watch. */
export interface WatchedRequests {
  /** True if the watch begins with this poll. */
  readonly isNew: boolean
  readonly matched: number
  readonly records: readonly RequestRecord[]
}

interface Watch {
  readonly poll: WatchPoll
  matched: number
  readonly requests: EndedRequest[]
}

export class RequestWatches {
  readonly #watches = new Map<string, Watch>()

  get isEmpty(): boolean {
    return this.#watches.size === 0
  }

  /** Starts or continues a watch. */
  take(poll: WatchPoll): WatchedRequests {
    const before = this.#watches.get(poll.id)
    this.#watches.set(poll.id, { poll, matched: 0, requests: [] })
    return { isNew: !before, matched: before?.matched ?? 0, records: before?.requests.map(recordOf) ?? [] }
  }

  end(id: string): void {
    this.#watches.delete(id)
  }

  offer(request: EndedRequest): void {
    const filtered = filteredOf(request)
    for (const watch of this.#watches.values())
      if (matchesFilter(watch.poll.filter, filtered) && watch.matched++ < watch.poll.recordsMax)
        watch.requests.push(request)
  }
}
