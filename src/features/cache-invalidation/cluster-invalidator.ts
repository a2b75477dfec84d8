// Delivers proxy-cache invalidations to all nodes; see DESIGN.md. Each sender numbers its invalidations in a
// stream, and a stream's "end" is the number sent so far. A node that detects a gap purges its cache.
import QuickLRU from 'quick-lru'
import { z } from 'zod'
import type { Clock, Timer } from '../../base/clock.ts'
import type { SharedCache } from '../../base/threads/shared-cache.ts'
import type { QueryHandlers } from '../../cluster/cluster-query.ts'
import type { PushTarget } from '../../cluster/delivery/change-pusher.ts'
import { type Batch, InvalidationStream, logMax, type Send } from './invalidation-stream.ts'

export interface ClusterInvalidatorDeps {
  readonly cache: Pick<SharedCache, 'outdateHash' | 'advanceEpoch'>
  /** Unique for each run of each node. */
  readonly id: string
  /** Returns true if a registered node is unreachable. A data plane leaves this to its control plane. */
  readonly lacksNode: () => boolean
  readonly clock: Clock
}

type Peer = Pick<PushTarget, 'call'>

/** Wire format: fields may only be added. */
const methods = { batch: 'invalidate-responses', ends: 'invalidation-ends' }
const streamId = z.string().max(64)
const batch = z.object({ stream: streamId, from: z.int(), hashes: z.array(z.uint32()).max(logMax) })
const ends = z.array(z.tuple([streamId, z.int()]))

/**
 * A relaying node has a shorter timeout than the node before it, so that one slow node makes no other node
 * seem slow. The gap between two timeouts must cover two round trips, since invalidations queue behind
 * unanswered calls.
 */
const relayLimitsMs = { fromDataPlane: 750, fromMesh: 500 }

/** If a node still lacks an invalidation that another node received this long ago, it has missed it. */
const settleMs = 1000
/**
 * The most streams that a node reports. It remembers ten times as many, so that it does not mistake a
 * reported stream for a new one.
 */
const reportedMax = 100

export class ClusterInvalidator {
  readonly answers: QueryHandlers = {
    [methods.batch]: (params) => this.#onBatch(batch.parse(params)),
    [methods.ends]: (params) => this.#onEnds(ends.parse(params)),
  }
  readonly counts = { sent: 0, incomplete: 0, gaps: 0 }
  readonly #deps: ClusterInvalidatorDeps
  readonly #toControlPlane: InvalidationStream
  readonly #toMesh: InvalidationStream
  readonly #toDataPlanes: InvalidationStream
  readonly #peers = new Map<string, Peer>()
  /** By stream, the end up to which this node's cache has no stale response. */
  readonly #applied = new QuickLRU<string, number>({ maxSize: 10 * reportedMax })
  /** The ends of the streams that this node has received itself, the latest last. */
  readonly #received = new Map<string, number>()
  /** `#received` as it was at least `settleMs` ago. */
  #settled: z.infer<typeof ends> = []
  #settling: Timer | undefined

  constructor(deps: ClusterInvalidatorDeps) {
    this.#deps = deps
    this.#toControlPlane = new InvalidationStream(deps.clock)
    this.#toMesh = new InvalidationStream(deps.clock, deps.lacksNode)
    this.#toDataPlanes = new InvalidationStream(deps.clock)
  }

  /** @param peer  undefined once the connection to that mesh node has closed */
  setPeer(name: string, peer: Peer | undefined): void {
    if (peer) {
      this.#peers.set(name, peer)
      this.#toMesh.connect(name, senderTo(peer, this.#deps.id))
      this.#reportEnds(peer)
    } else {
      this.#peers.delete(name)
      this.#toMesh.disconnect(name)
    }
  }

  setDataPlane(link: Peer, isOpen: boolean): void {
    if (isOpen) this.#toDataPlanes.connect(link, senderTo(link, `${this.#deps.id} links`))
    else this.#toDataPlanes.disconnect(link)
  }

  /** @param send  reaches whichever control plane this data plane is linked to */
  setControlPlane(send: Send): void {
    this.#toControlPlane.connect('carrier', send)
  }

  /**
   * Sends the invalidations of a write, which a worker has applied. Resolves when the response may be sent.
   * Never rejects.
   */
  async publish(hashes: readonly number[]): Promise<void> {
    this.counts.sent++
    await this.#waitFor(
      [this.#toControlPlane, this.#toMesh, this.#toDataPlanes].map((to) => to.append(hashes)),
    )
  }

  /** The control plane passes the invalidations of a data plane on as its own. */
  async receiveFromDataPlane({ hashes, hasGap }: Omit<Batch, 'from'>): Promise<void> {
    await this.#apply(hashes, hasGap, [this.#toMesh, this.#toDataPlanes], relayLimitsMs.fromDataPlane)
  }

  stop(): void {
    this.#settling?.cancel()
    this.#peers.clear()
    for (const stream of [this.#toControlPlane, this.#toMesh, this.#toDataPlanes]) stream.stop()
  }

  async #onBatch({ stream, from, hashes }: z.infer<typeof batch>): Promise<null> {
    const end = from + hashes.length
    const hasGap = this.#advance(stream, from, end)
    this.#record(stream, end)
    await this.#apply(hashes, hasGap, [this.#toDataPlanes], relayLimitsMs.fromMesh)
    return null
  }

  #onEnds(reported: z.infer<typeof ends>): null {
    const missed = reported.filter(
      ([stream, end]) => stream !== this.#deps.id && this.#advance(stream, end, end),
    )
    if (missed.length > 0) void this.#apply([], true, [this.#toDataPlanes])
    return null
  }

  /** Returns true if this node lacks invalidations before `from`. */
  #advance(stream: string, from: number, end: number): boolean {
    const applied = this.#applied.get(stream) ?? 0
    this.#applied.set(stream, Math.max(applied, end))
    return from > applied
  }

  async #apply(
    hashes: readonly number[],
    hasGap: boolean,
    next: readonly InvalidationStream[],
    limitMs?: number,
  ): Promise<void> {
    const { cache } = this.#deps
    for (const hash of hashes) cache.outdateHash(hash)
    if (hasGap) {
      this.counts.gaps++
      cache.advanceEpoch()
      for (const to of next) to.skip()
    } else if (hashes.length === 0) return
    // Responses of plugins with `invalidation: node` survive the purge after a gap, so the hashes are still
    // needed.
    await this.#waitFor(next.map((to) => to.append(hashes, limitMs)))
  }

  async #waitFor(waits: readonly Promise<boolean>[]): Promise<void> {
    if ((await Promise.all(waits)).includes(false)) this.counts.incomplete++
  }

  #record(stream: string, end: number): void {
    const newest = Math.max(end, this.#received.get(stream) ?? 0)
    this.#received.delete(stream)
    this.#received.set(stream, newest)
    if (this.#received.size > reportedMax) this.#received.delete(this.#received.keys().next().value as string)
    this.#settle()
  }

  /** Reports received invalidations to the peers, in case the sender is partitioned or has stopped. */
  #settle(): void {
    if (this.#settling) return
    const received = [...this.#received]
    this.#settling = this.#deps.clock.after(settleMs, () => {
      this.#settling = undefined
      this.#settled = received
      for (const peer of this.#peers.values()) this.#reportEnds(peer)
      if (String(received) !== String([...this.#received])) this.#settle()
    })
  }

  /**
   * A failed call is not retried: a paused node still reads it later, and a new connection gets its own
   * report.
   */
  #reportEnds(peer: Peer): void {
    if (this.#settled.length > 0) peer.call(methods.ends, this.#settled, settleMs).catch(() => undefined)
  }
}

function senderTo(peer: Peer, stream: string): Send {
  return ({ from, hashes }, limitMs) => peer.call(methods.batch, { stream, from, hashes }, limitMs)
}
