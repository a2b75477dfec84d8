// The bodies of one request within its worker's budget. The request closes its account when it ends, so no
// holder of a body has to think of every ending.
import { BodyBudgetSpent, type BodyHold, smallBodyBytes } from '../../plugins/api/body-hold.ts'
import type { Balance, BodyBudget, Urgency } from './body-budget.ts'
import type { Waiter } from './body-queue.ts'

/**
 * Time that a request may wait for room in all, while the queue moves. Many clients give up after this time.
 */
export const roomWaitMs = 30_000

export class BodyAccount implements Balance {
  readonly budget: BodyBudget
  readonly route: string
  bytes = 0
  waitLeftMs = roomWaitMs
  isClosed = false
  readonly #holds: Hold[] = []

  constructor(budget: BodyBudget, route: string) {
    this.budget = budget
    this.route = route
  }

  /** Returns an empty hold. */
  hold(): BodyHold {
    const hold = new Hold(this)
    this.#holds.push(hold)
    return hold
  }

  /** Releases all holds. From now on, they have room for small bodies only. */
  close(): void {
    this.isClosed = true
    for (const hold of this.#holds) hold.release()
  }
}

interface Wait extends Waiter {
  bytes: number
  /** True if the request no longer needs the room, so that the end of the wait is no refusal. */
  isWithdrawn: boolean
  readonly promise: Promise<void>
}

class Hold implements BodyHold {
  readonly #account: BodyAccount
  /** As counted: 0 for a small body. */
  #bytes = 0
  #wait: Wait | undefined

  constructor(account: BodyAccount) {
    this.#account = account
  }

  keep(bytes: number): boolean {
    if (this.#resize(bytes, 'optional')) return true
    this.#record('bodiesNotHeld')
    return false
  }

  need(bytes: number): Promise<void> | undefined {
    if (this.#wait) this.#wait.bytes = bytes
    else if (this.#resize(bytes, 'needed')) return undefined
    else if (this.#mayWait) this.#wait = this.#beginWait(bytes)
    else this.#record('bodiesRefused')
    return this.#wait?.promise ?? Promise.reject(new BodyBudgetSpent())
  }

  needNow(bytes: number): boolean {
    if (this.#resize(bytes, 'needed')) return true
    this.#record('bodiesRefused')
    return false
  }

  count(bytes: number): void {
    const account = this.#account
    const counted = account.isClosed ? 0 : countedBytes(bytes)
    account.budget.add(account, counted - this.#bytes)
    this.#bytes = counted
  }

  release(): void {
    if (this.#wait) {
      this.#wait.isWithdrawn = true
      this.#account.budget.queue.remove(this.#wait, false)
    }
    this.count(0)
  }

  get #mayWait(): boolean {
    const { isClosed, budget, route } = this.#account
    return !isClosed && !budget.queue.isFull(route)
  }

  #resize(bytes: number, urgency: Urgency): boolean {
    const account = this.#account
    const counted = countedBytes(bytes)
    if (counted === this.#bytes) return true
    if (account.isClosed || !account.budget.tryAdd(account, counted - this.#bytes, urgency)) return false
    this.#bytes = counted
    // A stream of many messages gets the whole time for each of them.
    if (counted === 0) account.waitLeftMs = roomWaitMs
    return true
  }

  #beginWait(bytes: number): Wait {
    const account = this.#account
    const { budget } = account
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const startedAt = budget.clock.monotonic()
    const wait: Wait = {
      route: account.route,
      bytes,
      isWithdrawn: false,
      promise,
      retry: () => this.#resize(wait.bytes, 'needed'),
      onEnd: (hasRoom) => {
        this.#wait = undefined
        budget.counters.add('bodiesWaiting', -1)
        account.waitLeftMs = Math.max(0, account.waitLeftMs - (budget.clock.monotonic() - startedAt))
        if (hasRoom) return resolve()
        if (!wait.isWithdrawn) this.#record('bodiesRefused')
        reject(new BodyBudgetSpent())
      },
    }
    budget.queue.add(wait, account.waitLeftMs)
    budget.counters.add('bodiesWaiting', 1)
    return wait
  }

  #record(outcome: 'bodiesNotHeld' | 'bodiesRefused'): void {
    if (!this.#account.isClosed) this.#account.budget.counters.add(outcome, 1)
  }
}

function countedBytes(bytes: number): number {
  return bytes > smallBodyBytes ? bytes : 0
}
