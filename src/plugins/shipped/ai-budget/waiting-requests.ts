// Counts the requests of a worker that wait for other requests' reservations to end.
import { admits, capacityOf } from '../../../base/admission.ts'

/**
 * Each waiting request keeps its prompt in memory. Part of the capacity is reserved for callers with few
 * waiting requests.
 */
const capacity = capacityOf(400)

export class WaitingRequests {
  readonly #byAccount = new Map<string, number>()
  #total = 0

  /** Returns undefined if too many requests are waiting. */
  enter(accountId: string): Disposable | undefined {
    if (!admits(capacity, this.#total, this.#byAccount.get(accountId) ?? 0)) return undefined
    this.#add(accountId, 1)
    return { [Symbol.dispose]: () => this.#add(accountId, -1) }
  }

  #add(accountId: string, requests: number): void {
    const count = (this.#byAccount.get(accountId) ?? 0) + requests
    if (count > 0) this.#byAccount.set(accountId, count)
    else this.#byAccount.delete(accountId)
    this.#total += requests
  }
}
