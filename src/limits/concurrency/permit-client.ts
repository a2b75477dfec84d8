// The permits of limit-conn as a worker asks the agent for them.
import type { PermitOptions, PermitOutcome, Permits, RequestPermit } from '../../plugins/api/shipped.ts'
import { batcher } from './batcher.ts'
import type { ClaimAsk } from './permit-state.ts'

/** Without `ask`, it releases the claim. The id is the worker's own. */
export interface PermitOrder {
  readonly id: number
  readonly ask?: ClaimAsk
}

export interface PermitReply {
  readonly id: number
  readonly outcome: PermitOutcome
}

export class PermitClient implements Permits {
  readonly #order: (order: PermitOrder) => void
  readonly #waiting = new Map<number, (outcome: PermitOutcome) => void>()
  #lastId = 0

  constructor(send: (orders: readonly PermitOrder[]) => void) {
    this.#order = batcher(send)
  }

  claim(ask: PermitOptions): RequestPermit {
    const id = ++this.#lastId
    const outcome = new Promise<PermitOutcome>((resolve) => this.#waiting.set(id, resolve))
    this.#order({ id, ask })
    const release = () => {
      this.#settle({ id, outcome: 'withdrawn' })
      this.#order({ id })
    }
    return { outcome, release }
  }

  receive(replies: readonly PermitReply[]): void {
    for (const reply of replies) this.#settle(reply)
  }

  #settle({ id, outcome }: PermitReply): void {
    this.#waiting.get(id)?.(outcome)
    this.#waiting.delete(id)
  }
}
