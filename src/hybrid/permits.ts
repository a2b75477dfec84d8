// The permits of limit-conn across a link. A carrier claims them for a data plane as for one of its workers,
// and frees them with the link. Without a link, the data plane counts alone.
import { z } from 'zod'
import { type Clock, timerMsMax } from '../base/clock.ts'
import { RpcProtocol } from '../base/rpc/errors.ts'
import type { RpcConnection } from '../base/rpc/rpc.ts'
import { batcher } from '../limits/concurrency/batcher.ts'
import { ClusterLink, type PermitCluster } from '../limits/concurrency/cluster-link.ts'
import type { NodePermits, OnOutcome, PermitDecider } from '../limits/concurrency/node-permits.ts'
import type { PermitOrder } from '../limits/concurrency/permit-client.ts'
import type { ClaimRequest } from '../limits/concurrency/permit-state.ts'
import { linkMethods } from './link.ts'
import type { Uplink } from './uplink.ts'

/** Wire format: fields may only be added. */
const ask = z.object({
  key: z.string().max(64),
  conn: z.int().nonnegative(),
  burst: z.int().nonnegative(),
  policy: z.literal('cluster'),
  waitMs: z.number().min(0).max(timerMsMax),
  isHeld: z.boolean(),
})
const orders = z.array(z.object({ id: z.int(), ask: ask.exactOptional() }))
const replies = z.array(
  z.object({ id: z.int(), outcome: z.enum(['granted', 'full', 'timeout', 'unanswered']) }),
)

/** A notice with this many orders fits into a frame. */
const itemsPerNotice = 2000
/** Open claims of one link. Each stands for an open request, and takes about 500 bytes on the carrier. */
export const claimsPerLinkMax = 100_000

type Notifier = Pick<RpcConnection, 'notify'>

/** The permits of one link, on its carrier. */
export interface CarriedPermits {
  /** @throws if the message is invalid or exceeds the limit, which closes the link */
  receive(params: unknown): void
  close(): void
}

export function carryPermits(permits: Pick<NodePermits, 'connect'>, link: Notifier): CarriedPermits {
  const worker = permits.connect((items) => notifyInParts(link, linkMethods.permitReplies, items))
  return {
    receive(params) {
      worker.order(orders.parse(params))
      if (worker.size > claimsPerLinkMax)
        throw new RpcProtocol(`a link can have at most ${claimsPerLinkMax} claims`)
    },
    close: () => worker.close(),
  }
}

/** Takes the claims to one place: a carrier, or this node. */
type Desk = Pick<PermitDecider, 'claim' | 'expire' | 'release'>

interface OpenClaim {
  readonly ask: ClaimRequest
  /** The end of its time to wait, on the monotonic clock. */
  readonly endMs: number
  isHeld: boolean
  /** A former carrier keeps a held permit until the next one has it, so that a move frees nothing. */
  former?: Desk | undefined
}

/** The claims of a data plane move with its link, and held permits stay held. */
export class UplinkPermits implements PermitDecider {
  readonly #alone: ClusterLink
  readonly #clock: Clock
  readonly #onOutcome: OnOutcome
  /** The claims with the policy `cluster`. */
  readonly #claims = new Map<number, OpenClaim>()
  #desk: Desk

  constructor(uplink: Pick<Uplink, 'follow'>, cluster: PermitCluster, clock: Clock, onOutcome: OnOutcome) {
    this.#clock = clock
    this.#onOutcome = onOutcome
    this.#alone = new ClusterLink(cluster, clock, (id, verdict) => this.#conclude(id, verdict))
    this.#desk = this.#alone
    uplink.follow({
      onLink: (link) => this.#moveTo(link ? deskOn(link) : this.#alone),
      receive: (method, params) => {
        if (method !== linkMethods.permitReplies) return
        for (const { id, outcome } of replies.parse(params)) this.#conclude(id, outcome)
      },
    })
  }

  claim(id: number, ask: ClaimRequest): void {
    if (ask.policy === 'cluster')
      this.#claims.set(id, { ask, endMs: this.#clock.monotonic() + ask.waitMs, isHeld: false })
    this.#deskOf(id).claim(id, ask)
  }

  /** A carrier ends the wait by its own timer. */
  expire(id: number): void {
    this.#alone.expire(id)
  }

  release(id: number): void {
    const desks = [this.#deskOf(id), this.#claims.get(id)?.former]
    this.#claims.delete(id)
    for (const desk of desks) desk?.release(id)
  }

  /** No node of the mesh sends its messages to a data plane. */
  receive(): void {}

  stop(): void {
    this.#alone.stop()
  }

  #deskOf(id: number): Desk {
    return this.#claims.has(id) ? this.#desk : this.#alone
  }

  #conclude(id: number, outcome: Parameters<OnOutcome>[1]): void {
    const claim = this.#claims.get(id)
    if (claim?.isHeld) {
      claim.former?.release(id)
      claim.former = undefined
      return
    }
    if (claim && outcome === 'granted') claim.isHeld = true
    else this.#claims.delete(id)
    this.#onOutcome(id, outcome, claim !== undefined && this.#desk === this.#alone)
  }

  #moveTo(next: Desk): void {
    const former = this.#desk
    if (next === former) return
    this.#desk = next
    const all = [...this.#claims]
    const [held, waiting] = [all.filter(([, one]) => one.isHeld), all.filter(([, one]) => !one.isHeld)]
    // The waiting claims leave first and come last, so that no moving permit passes to one of them.
    for (const [id] of waiting.toReversed()) former.release(id)
    for (const [id, claim] of held) {
      if (former === this.#alone) former.release(id)
      else claim.former = former
      next.claim(id, { ...claim.ask, isHeld: true })
    }
    for (const [id, { ask, endMs }] of waiting) {
      const waitMs = Math.max(0, endMs - this.#clock.monotonic())
      next.claim(id, { ...ask, waitMs })
      if (waitMs === 0) next.expire(id)
    }
  }
}

function deskOn(link: Notifier): Desk {
  const send = batcher<PermitOrder>((items) => notifyInParts(link, linkMethods.permitOrders, items))
  return {
    claim: (id, ask) => send({ id, ask: { isHeld: false, ...ask } }),
    expire: () => {},
    release: (id) => send({ id }),
  }
}

/** A notice is lost only with its link. */
function notifyInParts(link: Notifier, method: string, items: readonly object[]): void {
  for (let i = 0; i < items.length; i += itemsPerNotice)
    link.notify(method, items.slice(i, i + itemsPerNotice))
}
