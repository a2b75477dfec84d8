// The permits of limit-conn in the agent: takes the claims of all workers, bounds their waits, and counts
// them.
import type { Clock, Timer } from '../../base/clock.ts'
import { answerLimits } from '../../cluster/answer-limits.ts'
import type { PermitAsk, PermitOutcome } from '../../plugins/api/shipped.ts'
import { batcher } from './batcher.ts'
import { ClusterLink, type PermitCluster } from './cluster-link.ts'
import { permitBatch } from './message.ts'
import type { PermitOrder, PermitReply } from './permit-client.ts'

type RefusalReason = Exclude<PermitOutcome, 'granted' | 'withdrawn'>

export interface PermitCounts {
  held: number
  waiting: number
  /** Permits that this node has granted from its share. */
  fallbacks: number
  readonly refused: Record<RefusalReason, number>
}

/** The agent's end of a `PermitClient`. */
export interface WorkerPermits {
  order(orders: readonly PermitOrder[]): void
  /** Releases all claims of a worker that has ended. */
  close(): void
}

interface WorkerEnd {
  /** The node's id of each open claim, by the worker's. */
  readonly ids: Map<number, number>
  readonly reply: (reply: PermitReply) => void
}

interface OpenClaim {
  readonly worker: WorkerEnd
  readonly workerId: number
  isHeld: boolean
  timer: Timer | undefined
}

export class NodePermits {
  readonly counts: PermitCounts = {
    held: 0,
    waiting: 0,
    fallbacks: 0,
    refused: { full: 0, timeout: 0, unanswered: 0 },
  }
  readonly #cluster: PermitCluster
  readonly #clock: Clock
  readonly #ackTimeoutMs: () => number
  readonly #claims = new Map<number, OpenClaim>()
  /** Undefined until the first claim or message. */
  #openLink: ClusterLink | undefined
  #lastId = 0

  /** @param ackTimeoutMs  returns `cluster.ack_timeout`; without it, a verdict gets the shortest time */
  constructor(cluster: PermitCluster, clock: Clock, ackTimeoutMs = () => 0) {
    this.#cluster = cluster
    this.#clock = clock
    this.#ackTimeoutMs = ackTimeoutMs
  }

  connect(send: (replies: readonly PermitReply[]) => void): WorkerPermits {
    const worker: WorkerEnd = { ids: new Map(), reply: batcher(send) }
    return {
      order: (orders) => {
        for (const { id, ask } of orders) {
          if (ask) this.#claim(worker, id, ask)
          else this.#release(worker.ids.get(id))
        }
      },
      close: () => {
        // The newest go first, so that no permit passes to a waiting claim of the same worker.
        for (const id of [...worker.ids.values()].reverse()) this.#release(id)
      },
    }
  }

  /**
   * Handles a call of another node.
   * @throws if it is invalid
   */
  receive(params: unknown): null {
    this.#link.receive(permitBatch.parse(params))
    return null
  }

  stop(): void {
    this.#openLink?.stop()
  }

  get #link(): ClusterLink {
    this.#openLink ??= new ClusterLink(this.#cluster, this.#clock, (id, verdict, isFromShare) => {
      if (isFromShare && verdict === 'granted') this.counts.fallbacks++
      this.#conclude(id, verdict)
    })
    return this.#openLink
  }

  #claim(worker: WorkerEnd, workerId: number, ask: PermitAsk): void {
    const id = ++this.#lastId
    const claim: OpenClaim = { worker, workerId, isHeld: false, timer: undefined }
    this.#claims.set(id, claim)
    worker.ids.set(workerId, id)
    this.counts.waiting++
    this.#link.claim(id, ask)
    if (!claim.isHeld && this.#claims.has(id))
      claim.timer = this.#clock.after(ask.waitMs, () => this.#expire(id, claim))
  }

  #expire(id: number, claim: OpenClaim): void {
    claim.timer = this.#clock.after(answerLimits(this.#ackTimeoutMs()).verdictMs, () => {
      this.#conclude(id, 'unanswered')
      this.#link.state.release(id)
    })
    this.#link.state.expire(id)
  }

  #conclude(id: number, outcome: 'granted' | RefusalReason): void {
    const claim = this.#claims.get(id)
    if (!claim) return
    claim.worker.reply({ id: claim.workerId, outcome })
    if (outcome === 'granted') {
      claim.timer?.cancel()
      claim.isHeld = true
      this.counts.waiting--
      this.counts.held++
    } else {
      this.counts.refused[outcome]++
      this.#forget(id, claim)
    }
  }

  /** @param id  undefined for a claim that was refused */
  #release(id: number | undefined): void {
    if (id === undefined) return
    this.#forget(id, this.#claims.get(id) as OpenClaim)
    this.#link.state.release(id)
  }

  #forget(id: number, { worker, workerId, isHeld, timer }: OpenClaim): void {
    timer?.cancel()
    this.#claims.delete(id)
    worker.ids.delete(workerId)
    this.counts[isHeld ? 'held' : 'waiting']--
  }
}
