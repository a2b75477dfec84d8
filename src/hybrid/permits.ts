// Relays the permits (concurrency slots) of limit-conn across a link. A control plane requests them for a
// data plane as it does for one of its workers, and releases them when the link closes. Without a link, the
// data plane counts locally.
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
const permitRequest = z.object({
  key: z.string().max(64),
  conn: z.int().nonnegative(),
  burst: z.int().nonnegative(),
  policy: z.literal('cluster'),
  waitMs: z.number().min(0).max(timerMsMax),
  isHeld: z.boolean(),
})
const orders = z.array(z.object({ id: z.int(), ask: permitRequest.exactOptional() }))
const replies = z.array(
  z.object({ id: z.int(), outcome: z.enum(['granted', 'full', 'timeout', 'unanswered']) }),
)

/** A notice with this many orders fits into a frame. */
const itemsPerNotice = 2000
/**
 * The most open permit requests of one link. Each belongs to an open HTTP request, and takes about 500 bytes
 * on the control plane.
 */
export const requestsPerLinkMax = 100_000

type Notifier = Pick<RpcConnection, 'notify'>

/** The permits of one link, on its control plane. */
export interface RelayedPermits {
  /** @throws if the message is invalid or exceeds the limit, which closes the link */
  receive(params: unknown): void
  close(): void
}

export function relayPermits(permits: Pick<NodePermits, 'connect'>, link: Notifier): RelayedPermits {
  const worker = permits.connect((items) => notifyInParts(link, linkMethods.permitReplies, items))
  return {
    receive(params) {
      worker.order(orders.parse(params))
      if (worker.size > requestsPerLinkMax)
        throw new RpcProtocol(`a link can have at most ${requestsPerLinkMax} claims`)
    },
    close: () => worker.close(),
  }
}

/** Where permit requests are decided: on a control plane, or on this node. */
type Decider = Pick<PermitDecider, 'claim' | 'expire' | 'release'>

interface OpenRequest {
  readonly ask: ClaimRequest
  /** The deadline of its wait, on the monotonic clock. */
  readonly endMs: number
  isHeld: boolean
  /**
   * The previous control plane keeps a held permit until the next one has it, so that moving the link frees
   * no permit.
   */
  previous?: Decider | undefined
}

/** A data plane's permit requests move with its link, and held permits stay held. */
export class UplinkPermits implements PermitDecider {
  readonly #localDecider: ClusterLink
  readonly #clock: Clock
  readonly #onOutcome: OnOutcome
  /** The permit requests with the policy `cluster`. */
  readonly #requests = new Map<number, OpenRequest>()
  #decider: Decider

  constructor(uplink: Pick<Uplink, 'follow'>, cluster: PermitCluster, clock: Clock, onOutcome: OnOutcome) {
    this.#clock = clock
    this.#onOutcome = onOutcome
    this.#localDecider = new ClusterLink(cluster, clock, (id, outcome) => this.#handleOutcome(id, outcome))
    this.#decider = this.#localDecider
    uplink.follow({
      onLink: (link) => this.#moveTo(link ? remoteDecider(link) : this.#localDecider),
      receive: (method, params) => {
        if (method !== linkMethods.permitReplies) return
        for (const { id, outcome } of replies.parse(params)) this.#handleOutcome(id, outcome)
      },
    })
  }

  claim(id: number, ask: ClaimRequest): void {
    if (ask.policy === 'cluster')
      this.#requests.set(id, { ask, endMs: this.#clock.monotonic() + ask.waitMs, isHeld: false })
    this.#deciderFor(id).claim(id, ask)
  }

  /** A control plane ends the wait by its own timer. */
  expire(id: number): void {
    this.#localDecider.expire(id)
  }

  release(id: number): void {
    const desks = [this.#deciderFor(id), this.#requests.get(id)?.previous]
    this.#requests.delete(id)
    for (const desk of desks) desk?.release(id)
  }

  /** No node of the mesh sends its messages to a data plane. */
  receive(): void {}

  stop(): void {
    this.#localDecider.stop()
  }

  #deciderFor(id: number): Decider {
    return this.#requests.has(id) ? this.#decider : this.#localDecider
  }

  #handleOutcome(id: number, outcome: Parameters<OnOutcome>[1]): void {
    const request = this.#requests.get(id)
    if (request?.isHeld) {
      request.previous?.release(id)
      request.previous = undefined
      return
    }
    if (request && outcome === 'granted') request.isHeld = true
    else this.#requests.delete(id)
    this.#onOutcome(id, outcome, request !== undefined && this.#decider === this.#localDecider)
  }

  #moveTo(next: Decider): void {
    const previous = this.#decider
    if (next === previous) return
    this.#decider = next
    const all = [...this.#requests]
    const [held, waiting] = [
      all.filter(([, entry]) => entry.isHeld),
      all.filter(([, entry]) => !entry.isHeld),
    ]
    // Waiting requests are withdrawn first and resubmitted last, so that none of them is granted a permit
    // that is being moved.
    for (const [id] of waiting.toReversed()) previous.release(id)
    for (const [id, request] of held) {
      if (previous === this.#localDecider) previous.release(id)
      else request.previous = previous
      next.claim(id, { ...request.ask, isHeld: true })
    }
    for (const [id, { ask, endMs }] of waiting) {
      const waitMs = Math.max(0, endMs - this.#clock.monotonic())
      next.claim(id, { ...ask, waitMs })
      if (waitMs === 0) next.expire(id)
    }
  }
}

function remoteDecider(link: Notifier): Decider {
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
