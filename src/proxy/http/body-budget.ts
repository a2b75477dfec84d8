// The memory that one worker may spend on bodies, and its division among routes.
//
// A route may hold three times what it leaves free (dynamic thresholds: Choudhury and Hahne, 1998). So a
// route alone gets three quarters, the next one three quarters of the rest, and stalled uploads of one route
// never take all.
//
// One request at a time may overdraw: its bodies then count neither for its route nor for the worker. So a
// body that is larger than the budget passes, and half-read bodies that wait for each other's memory end one
// after the other.
import type { Clock } from '../../base/clock.ts'
import { BodyQueue } from './body-queue.ts'

/** Bytes that a route may hold for each byte that stays free. */
const heldPerFree = 3

/** Bodies that a request can do without leave this part of the budget to bodies that plugins need. */
const neededPart = 1 / 8

/** From this sum of bodies, their garbage is worth a collection of its own. */
const burstBytes = 16 * 2 ** 20

/** ProxyCounters explains the names. */
export interface BodyCounters {
  add(counter: 'heldBodyBytes' | 'bodiesWaiting' | 'bodiesNotHeld' | 'bodiesRefused', amount: number): void
}

export interface BodyBudgetOptions {
  /** The setting `proxy.body_budget`. */
  readonly bytesMax: number
  readonly clock: Clock
  readonly counters: BodyCounters
  /** Called when the worker holds no body any more, after it held many. */
  readonly onBurstEnd?: () => void
}

/** The bodies of one request. */
export interface Balance {
  /** Id of the route or API. */
  readonly route: string
  /** Changed by the budget only. */
  bytes: number
}

export type Urgency = 'needed' | 'optional'

export class BodyBudget {
  readonly clock: Clock
  readonly counters: BodyCounters
  readonly queue: BodyQueue
  readonly #bytesMax: number
  readonly #routeBytesMax: number
  readonly #bytesByRoute = new Map<string, number>()
  /**
   * Sum over the routes. Copies can take a route beyond `#routeBytesMax`, and the other routes do not pay for
   * that excess.
   */
  #sharedBytes = 0
  #heldBytes = 0
  #isInBurst = false
  readonly #onBurstEnd: BodyBudgetOptions['onBurstEnd']
  #overdrawn: Balance | undefined

  constructor({ bytesMax, clock, counters, onBurstEnd }: BodyBudgetOptions) {
    this.#onBurstEnd = onBurstEnd
    this.clock = clock
    this.counters = counters
    this.queue = new BodyQueue(clock, bytesMax)
    this.#bytesMax = bytesMax
    this.#routeBytesMax = Math.floor((bytesMax * heldPerFree) / (heldPerFree + 1))
  }

  /** Adds `bytes` to `balance` if there is room for them. */
  tryAdd(balance: Balance, bytes: number, urgency: Urgency): boolean {
    const hasRoom = bytes <= 0 || balance === this.#overdrawn || this.#fits(balance.route, bytes, urgency)
    const mayOverdraw = urgency === 'needed' || balance.bytes === this.#heldBytes
    if (!hasRoom && !(mayOverdraw && this.#overdraw(balance))) return false
    this.add(balance, bytes)
    return true
  }

  /** @param bytes  negative to return them */
  add(balance: Balance, bytes: number): void {
    if (bytes === 0) return
    balance.bytes += bytes
    this.#heldBytes += bytes
    this.counters.add('heldBodyBytes', bytes)
    if (balance !== this.#overdrawn) this.#addToRoute(balance.route, bytes)
    else if (balance.bytes === 0) this.#overdrawn = undefined
    if (bytes < 0) this.queue.wake()
    this.#followBurst()
  }

  #fits(route: string, bytes: number, urgency: Urgency): boolean {
    const bytesMax = urgency === 'needed' ? this.#bytesMax : this.#bytesMax * (1 - neededPart)
    const free = bytesMax - this.#sharedBytes - bytes
    return (this.#bytesByRoute.get(route) ?? 0) + bytes <= heldPerFree * free
  }

  /** Returns false if another request overdraws, and the budget has no room to take it back. */
  #overdraw(balance: Balance): boolean {
    const before = this.#overdrawn
    if (before && !this.#fits(before.route, before.bytes, 'needed')) return false
    if (before) this.#addToRoute(before.route, before.bytes)
    this.#overdrawn = balance
    this.#addToRoute(balance.route, -balance.bytes)
    this.queue.wake()
    return true
  }

  #addToRoute(route: string, bytes: number): void {
    const before = this.#bytesByRoute.get(route) ?? 0
    const after = before + bytes
    if (after === 0) this.#bytesByRoute.delete(route)
    else this.#bytesByRoute.set(route, after)
    this.#sharedBytes += Math.min(after, this.#routeBytesMax) - Math.min(before, this.#routeBytesMax)
  }

  #followBurst(): void {
    this.#isInBurst ||= this.#heldBytes >= burstBytes
    if (!this.#isInBurst || this.#heldBytes > 0) return
    this.#isInBurst = false
    this.#onBurstEnd?.()
  }
}
