// Load shedding by fair share: admits a worker's requests by the rule in base/admission.ts, so that one
// hanging destination cannot take all slots. Each destination (a service, or one canary variant of it) has a
// `Share`, which counts its requests. See docs/reference/overload.md "Connections and a fair share".

import { admits, type Capacity } from '../../base/admission.ts'
import type { Memory } from '../../base/threads/memory-budget.ts'
import { Pressure } from '../../base/threads/memory-pressure.ts'
import type { NamedRow } from '../../model/entity-rows.ts'
import { http2Version, type IncomingRequest } from '../http/request.ts'
import type { ShareHolder } from '../stats/holder.ts'
import type { ProxyCounters } from '../stats/proxy-counters.ts'
import type { SubjectCounters, SubjectCounts, SubjectKind } from '../stats/subject-counters.ts'

/**
 * Shares without requests are kept, so that a request does not have to allocate one. They are deleted
 * whenever the map has grown by this many entries.
 */
const unusedSharesMax = 1000

interface Share extends ShareHolder {
  readonly key: string
  row: NamedRow
  /** The open requests and stream route connections, counted from route matching until they end. */
  open: number
  /**
   * Counts the open requests that still wait for the response headers, or for a connection to the service.
   */
  waiting: number
  /** These metrics report `open` and `waiting`. */
  counts: SubjectCounts
}

export interface FairShareOptions {
  /**
   * Only connections with a request take a slot, since idle connections are closed when the worker is full.
   */
  readonly capacity: Capacity
  /** Default: unlimited. */
  readonly memory?: Memory
  readonly counters: ProxyCounters
  readonly subjects: Readonly<Record<SubjectKind, SubjectCounters>>
}

/** Each worker has one instance. It outlives reloads, as requests do. */
export class FairShare {
  readonly #options: FairShareOptions
  readonly #shares = new Map<string, Share>()
  #sharesMax = unusedSharesMax
  /** Connections with an open request. */
  #connections = 0
  /**
   * Counts open HTTP/2 requests. They are limited separately from the connections, since a few connections
   * can carry them all.
   */
  #http2Requests = 0
  readonly #requestsByHttp2Connection = new WeakMap<object, number>()

  constructor(options: FairShareOptions) {
    this.#options = options
  }

  /** Returns the service, route or API with the most open requests. Only shed requests run this search. */
  get largest(): ShareHolder | undefined {
    let largest: Share | undefined
    for (const share of this.#shares.values()) if (share.open > (largest?.open ?? 0)) largest = share
    return largest
  }

  /** The open requests that still wait for a response. */
  get waiting(): number {
    return this.#shares.values().reduce((sum, share) => sum + share.waiting, 0)
  }

  /** True if memory pressure is severe, and this destination has more than its share of the requests. */
  lacksMemoryFor({ open }: Share): boolean {
    const { memory } = this.#options
    return (
      memory !== undefined && memory.pressure >= Pressure.severe && !memory.admits(this.#connections, open)
    )
  }

  /** True if a request for this destination would get a slot now. */
  hasCapacityFor(key: string, http2Connection: object | undefined): boolean {
    return this.#admits(this.#shares.get(key) ?? { open: 0, waiting: 0 }, http2Connection)
  }

  /** Takes a slot for a waiting request. Returns undefined if the request has to be shed. */
  take(
    key: string,
    kind: SubjectKind,
    row: NamedRow,
    http2Connection: object | undefined,
    isLongLived: boolean,
  ): Share | undefined {
    const share = this.#shareOf(key, kind, row)
    if (!this.#admits(share, http2Connection, isLongLived)) {
      this.#options.counters.add('shed', 1)
      share.counts.countShed()
      return undefined
    }
    this.countInShare(share, 1, 1)
    this.countInWorker(1, http2Connection)
    return share
  }

  countInWorker(open: 1 | -1, http2Connection: object | undefined): void {
    if (!http2Connection) {
      this.#connections += open
      return
    }
    const before = this.#requestsByHttp2Connection.get(http2Connection) ?? 0
    this.#requestsByHttp2Connection.set(http2Connection, before + open)
    this.#http2Requests += open
    if (before === 0 || before + open === 0) this.#connections += open
  }

  countInShare(share: Share, open: number, waiting: number): void {
    share.open += open
    share.waiting += waiting
    share.counts.addRequests(open, waiting)
  }

  #admits(
    { open, waiting }: Pick<Share, 'open' | 'waiting'>,
    http2Connection: object | undefined,
    isLongLived = false,
  ): boolean {
    const taken = http2Connection ? Math.max(this.#connections, this.#http2Requests) : this.#connections
    // A destination that hangs must not fill both limits, since the file descriptors suffice for only one.
    if (!admits(this.#options.capacity, Math.max(taken, waiting), open)) return false
    return (
      this.#options.memory?.admits(Math.max(this.#connections, this.#http2Requests), open, isLongLived) !==
      false
    )
  }

  #shareOf(key: string, kind: SubjectKind, row: NamedRow): Share {
    const counts = this.#options.subjects[kind].of(row.id)
    const share = this.#shares.get(key) ?? this.#add({ key, kind, row, open: 0, waiting: 0, counts })
    share.row = row
    // The destination has a new metrics series, for example after it was renamed. Move the counts over.
    if (share.counts !== counts) {
      share.counts.addRequests(-share.open, -share.waiting)
      counts.addRequests(share.open, share.waiting)
      share.counts = counts
    }
    return share
  }

  #add(share: Share): Share {
    if (this.#shares.size >= this.#sharesMax) {
      for (const [key, { open }] of this.#shares) if (open === 0) this.#shares.delete(key)
      this.#sharesMax = this.#shares.size + unusedSharesMax
    }
    this.#shares.set(share.key, share)
    return share
  }
}

/** Returns the key of a destination's share. */
export function shareKey({ id }: NamedRow, variant: string | undefined): string {
  return variant === undefined ? id : `${id} ${variant}`
}

/** Returns the HTTP/2 connection that a request shares with others, or undefined for HTTP/1. */
export function http2ConnectionOf({ httpVersion, connection }: IncomingRequest): object | undefined {
  return httpVersion === http2Version ? connection : undefined
}

/** Decides whether a request may proceed after route matching. */
export interface Admission {
  /**
   * Returns false if the request has to be shed. A further call moves the request to another destination.
   * @param variant  undefined for the service itself
   */
  admit(kind: SubjectKind, row: NamedRow, variant?: string): boolean
}

/** The slot that one request, or one stream route connection, has reserved in the fair share. */
export class SlotReservation implements Admission {
  /** If the request was shed, this is the service, route or API that had the most open requests. */
  crowdedBy: ShareHolder | undefined = undefined
  readonly #fairShare: FairShare
  readonly #http2Connection: object | undefined
  readonly #isLongLived: boolean
  #share: Share | undefined = undefined
  #isWaiting = false

  constructor(fairShare: FairShare, http2Connection?: object, isLongLived = false) {
    this.#isLongLived = isLongLived
    this.#fairShare = fairShare
    this.#http2Connection = http2Connection
  }

  admit(kind: SubjectKind, row: NamedRow, variant?: string): boolean {
    const key = shareKey(row, variant)
    if (this.#share?.key === key) return true
    this.release()
    this.#share = this.#fairShare.take(key, kind, row, this.#http2Connection, this.#isLongLived)
    this.#isWaiting = this.#share !== undefined
    this.crowdedBy = this.#share ? undefined : this.#fairShare.largest
    return this.#isWaiting
  }

  /**
   * True if there is no memory to begin a large download. An HTTP/1 client that reads slowly would fill the
   * buffers of its connection. An HTTP/2 stream shares those buffers, and flow control bounds it.
   */
  get lacksMemoryForDownload(): boolean {
    return !this.#http2Connection && this.#share !== undefined && this.#fairShare.lacksMemoryFor(this.#share)
  }

  /** The response has begun. The request keeps its slot, and the metrics show it as responding. */
  endWait(): void {
    if (this.#share && this.#isWaiting) this.#fairShare.countInShare(this.#share, 0, -1)
    this.#isWaiting = false
  }

  release(): void {
    if (!this.#share) return
    this.#fairShare.countInShare(this.#share, -1, this.#isWaiting ? -1 : 0)
    this.#fairShare.countInWorker(-1, this.#http2Connection)
    this.#share = undefined
  }
}
