// Gives each service a fair share of a worker, by the dynamic threshold that switches use for their buffers
// (Choudhury and Hahne, 1998): the fewer slots are free, the fewer requests of one service may wait. See
// docs/reference/overload.md "Connections and a fair share".
import type { NamedRow } from '../../model/entity-rows.ts'
import { http2Version, type IncomingRequest } from '../http/request.ts'
import type { Holder } from '../stats/holder.ts'
import type { ProxyCounters } from '../stats/proxy-counters.ts'
import type { SubjectCounters, SubjectCounts, SubjectKind } from '../stats/subject-counters.ts'

/**
 * Waiting requests that a service may have for each free slot. With 3, one service can fill three quarters
 * of a worker, and n services that hang together leave 1 / (3n + 1) of it free.
 */
const waitingPerFreeSlot = 3

/**
 * A service with few open requests is admitted even when no slot is free: it may have one request for this
 * many unused spare slots. With 4, each further service that hangs takes a fifth of the remaining ones.
 */
const spareSlotsPerRequest = 4

/**
 * Shares without requests are kept, so that a request allocates none. They are deleted whenever the map has
 * grown by this many entries.
 */
const unusedSharesMax = 1000

interface Share extends Holder {
  row: NamedRow
  /** Requests and connections of stream routes, from their match to their end. */
  open: number
  /** Counts the open requests that still wait for a response head, or for a connection to the service. */
  waiting: number
  /** These metrics report `open` and `waiting`. */
  counts: SubjectCounts
}

export interface FairShareOptions {
  /**
   * This is `proxy.connections_max`. Only connections with a request take a slot here, since idle connections
   * are closed when the worker is full.
   */
  readonly slots: number
  /** Connections that the worker accepts beyond `slots`. Default 0. */
  readonly reserve?: number
  readonly counters: ProxyCounters
  readonly subjects: Readonly<Record<SubjectKind, SubjectCounters>>
}

/** Each worker has one instance. It outlives reloads, as requests do. */
export class FairShare {
  readonly #options: FairShareOptions
  /** The key is the id of the service, route or API that holds the share. */
  readonly #shares = new Map<string, Share>()
  #sharesMax = unusedSharesMax
  /** Slots beyond the limit, for services with few open requests. */
  readonly #spareSlots: number
  /** Connections with an open request. */
  #connections = 0
  /**
   * Counts open HTTP/2 requests. `slots` limits them separately from the connections, since a few connections
   * can carry them all.
   */
  #http2Requests = 0
  readonly #requestsByHttp2Connection = new WeakMap<object, number>()

  constructor(options: FairShareOptions) {
    const { slots, reserve = 0 } = options
    this.#options = options
    // Half of the reserve stays for new connections, which must send their request to get a slot or a 503.
    this.#spareSlots = Math.floor(Math.min(slots / 4, reserve / 2))
  }

  /** Returns the service, route or API with the most open requests. Only shed requests run this search. */
  get largest(): Holder | undefined {
    let largest: Share | undefined
    for (const share of this.#shares.values()) if (share.open > (largest?.open ?? 0)) largest = share
    return largest
  }

  /** True if a request for this row would get a slot now. */
  hasRoomFor(row: NamedRow, http2Connection: object | undefined): boolean {
    return this.#allows(this.#shares.get(row.id) ?? { open: 0, waiting: 0 }, http2Connection)
  }

  /** Takes a slot for a waiting request. Returns undefined if the request has to be shed. */
  take(kind: SubjectKind, row: NamedRow, http2Connection: object | undefined): Share | undefined {
    const share = this.#shareOf(kind, row)
    if (!this.#allows(share, http2Connection)) {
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

  #allows({ open, waiting }: Pick<Share, 'open' | 'waiting'>, http2Connection: object | undefined): boolean {
    const taken = http2Connection ? Math.max(this.#connections, this.#http2Requests) : this.#connections
    const free = this.#options.slots - taken
    return waiting < waitingPerFreeSlot * free || open * spareSlotsPerRequest < free + this.#spareSlots
  }

  #shareOf(kind: SubjectKind, row: NamedRow): Share {
    const id = row.id
    const counts = this.#options.subjects[kind].of(id)
    const share = this.#shares.get(id) ?? this.#add(id, { kind, row, open: 0, waiting: 0, counts })
    share.row = row
    // The holder has got another series in the metrics, as after a change of its name.
    if (share.counts !== counts) {
      share.counts.addRequests(-share.open, -share.waiting)
      counts.addRequests(share.open, share.waiting)
      share.counts = counts
    }
    return share
  }

  #add(id: string, share: Share): Share {
    if (this.#shares.size >= this.#sharesMax) {
      for (const [id, { open }] of this.#shares) if (open === 0) this.#shares.delete(id)
      this.#sharesMax = this.#shares.size + unusedSharesMax
    }
    this.#shares.set(id, share)
    return share
  }
}

/** Returns undefined for a request that has its connection to itself. */
export function http2ConnectionOf({ httpVersion, connection }: IncomingRequest): object | undefined {
  return httpVersion === http2Version ? connection : undefined
}

/** Decides whether a request that has its match may go on. */
export interface Admission {
  /** Returns false if the request has to be shed. It is called again if the request is resolved again. */
  admit(kind: SubjectKind, row: NamedRow): boolean
}

/** The claim of one request, or one connection of a stream route, to a slot. */
export class Claim implements Admission {
  /** If the request was shed, this names the service, route or API that had the most open requests. */
  crowdedBy: Holder | undefined = undefined
  readonly #fairShare: FairShare
  readonly #http2Connection: object | undefined
  #share: Share | undefined = undefined
  #isWaiting = false

  constructor(fairShare: FairShare, http2Connection?: object) {
    this.#fairShare = fairShare
    this.#http2Connection = http2Connection
  }

  admit(kind: SubjectKind, row: NamedRow): boolean {
    if (this.#share && this.#share.row.id === row.id) return true
    this.release()
    this.#share = this.#fairShare.take(kind, row, this.#http2Connection)
    this.#isWaiting = this.#share !== undefined
    this.crowdedBy = this.#share ? undefined : this.#fairShare.largest
    return this.#isWaiting
  }

  /** The response has begun. The request keeps its slot, but no longer counts against its service. */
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
