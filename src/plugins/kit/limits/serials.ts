// Numbers a worker's requests, so that one whose reply was lost can be sent again and still counts once.
//
// The store keeps the last number of each sender, and counts no request up to that number. That needs a
// sender's requests to arrive in order. So a sender has one batch in flight, and gets no new requests once
// the outcome of one is unknown.
import { systemRandom } from '../../../base/random.ts'
import { type Serial, serialSeconds } from './batch.ts'

/** Requests that wait to be sent again. They all join one batch. */
const unconfirmedMax = 1000

/** The store must still have the sender's number when a request arrives again. */
const resendMs = (serialSeconds * 1000) / 2

export class Sender {
  readonly #id = systemRandom.hex(8)
  #number = 0
  /** The number of batches that this sender has completed. */
  batches = 0

  next(): Serial {
    return { sender: this.#id, number: ++this.#number }
  }
}

export class Serials<Request extends { readonly firstSentMs: number }> {
  readonly #idle: Sender[] = []
  readonly #batchesMax: number
  #unconfirmed: Request[] = []

  /** @param batchesMax  a sender is replaced after this many batches */
  constructor(batchesMax: number) {
    this.#batchesMax = batchesMax
  }

  /** The number of requests that wait to be sent again. */
  get size(): number {
    return this.#unconfirmed.length
  }

  /** Returns a sender without a batch in flight. */
  acquire(): Sender {
    return this.#idle.pop() ?? new Sender()
  }

  /** Call it only if the outcome of each of the sender's requests is known. */
  release(sender: Sender): void {
    if (++sender.batches < this.#batchesMax) this.#idle.push(sender)
  }

  /** Keeps a request for resending. Returns false if too many are waiting already. */
  keep(request: Request): boolean {
    if (this.size >= unconfirmedMax) return false
    this.#unconfirmed.push(request)
    return true
  }

  /** Removes the requests that wait, and returns them in their order. */
  take(nowMs: number): { readonly due?: Request[]; readonly expired?: Request[] } {
    const taken = this.#unconfirmed
    this.#unconfirmed = []
    return Object.groupBy(taken, ({ firstSentMs }) => (nowMs - firstSentMs < resendMs ? 'due' : 'expired'))
  }
}
