// The places of limit-conn as a worker asks the agent for them.
import type { PlaceAsk, PlaceOutcome, Places, RequestPermit } from '../../plugins/api/shipped.ts'
import { batcher } from './batcher.ts'

/** Without `ask`, it releases the claim. The id is the worker's own. */
export interface PlaceOrder {
  readonly id: number
  readonly ask?: PlaceAsk
}

export interface PlaceReply {
  readonly id: number
  readonly outcome: PlaceOutcome
}

export class PlaceClient implements Places {
  readonly #order: (order: PlaceOrder) => void
  readonly #waiting = new Map<number, (outcome: PlaceOutcome) => void>()
  #lastId = 0

  constructor(send: (orders: readonly PlaceOrder[]) => void) {
    this.#order = batcher(send)
  }

  claim(ask: PlaceAsk): RequestPermit {
    const id = ++this.#lastId
    const outcome = new Promise<PlaceOutcome>((resolve) => this.#waiting.set(id, resolve))
    this.#order({ id, ask })
    const release = () => {
      this.#settle({ id, outcome: 'withdrawn' })
      this.#order({ id })
    }
    return { outcome, release }
  }

  receive(replies: readonly PlaceReply[]): void {
    for (const reply of replies) this.#settle(reply)
  }

  #settle({ id, outcome }: PlaceReply): void {
    this.#waiting.get(id)?.(outcome)
    this.#waiting.delete(id)
  }
}
