// The bodies that wait for memory in a worker's budget. A burst of fast uploads keeps the queue of its
// destination (route or API) moving, and is served. Behind stalled uploads the queue stands still, and its
// bodies are soon rejected.
import type { Clock, Timer } from '../../base/clock.ts'
import { smallBodyBytes } from '../../plugins/api/body-hold.ts'

/**
 * A body is rejected when no body of its destination has been granted memory for this long. A longer time
 * would delay the 503 of a stalled destination.
 */
export const standstillMs = 5000

/** A waiting body has read up to this much, which the budget does not count. */
const waiterBytes = 2 * smallBodyBytes

/** The lowest limit for the waiting bodies of a destination. An HTTP/2 connection can bring 100 at once. */
export const waitersMin = 128

export interface Waiter {
  /** Identifies the route or API, and its canary if the request goes there. */
  readonly destination: string
  /** True for an upload that would need no budget if it ended now. Such uploads have a queue of their own. */
  readonly isSmall: boolean
  /** The time that its request has waited before. A chunked body can wait once per chunk. */
  readonly waitedMs: number
  /** Returns true if the body has been granted its memory. */
  retry(): boolean
  /** Called once, when the body has left the queue. */
  onEnd(isGranted: boolean): void
}

interface DestinationQueue {
  /** Oldest first. */
  readonly waiters: Set<Waiter>
  /** When a body was last granted memory. */
  movedAt: number
}

export class BodyQueue {
  readonly #clock: Clock
  readonly #destinationLengthMax: number
  readonly #destinations = new Map<string, DestinationQueue>()
  /** Oldest first, each with the timer that rejects it. */
  readonly #waiters = new Map<Waiter, { readonly since: number; readonly timer: Timer }>()
  #isWakeScheduled = false

  /** @param budgetBytes  the waiting bodies of a destination may take as much memory again */
  constructor(clock: Clock, budgetBytes: number) {
    this.#clock = clock
    this.#destinationLengthMax = Math.max(waitersMin, budgetBytes / waiterBytes)
  }

  /** True if no further large body may wait. */
  isFull(destination: string): boolean {
    return (this.#destinations.get(destination)?.waiters.size ?? 0) >= this.#destinationLengthMax
  }

  /** @param ms  longest wait, even if the queue moves */
  add(waiter: Waiter, ms: number): void {
    const now = this.#clock.monotonic()
    const queue = this.#destinations.get(keyOf(waiter)) ?? { waiters: new Set<Waiter>(), movedAt: now }
    this.#destinations.set(keyOf(waiter), queue)
    // A new small upload is about to end, whereas the oldest one has probably stalled.
    const [oldest = waiter] = queue.waiters
    if (waiter.isSmall && queue.waiters.size >= this.#destinationLengthMax) this.remove(oldest, false)
    queue.waiters.add(waiter)
    const waitUntil = (at: number) => {
      const timer = this.#clock.after(Math.min(at, now + ms) - this.#clock.monotonic(), check)
      this.#waiters.set(waiter, { since: now - waiter.waitedMs, timer })
    }
    const check = () => {
      const endsAt = Math.min(queue.movedAt + standstillMs, now + ms)
      if (endsAt > this.#clock.monotonic()) waitUntil(endsAt)
      else this.remove(waiter, false)
    }
    // A small upload is read while it waits, so it can end even if its queue stands still.
    waitUntil(now + (waiter.isSmall ? ms : standstillMs))
  }

  remove(waiter: Waiter, isGranted: boolean): void {
    this.#waiters.get(waiter)?.timer.cancel()
    this.#waiters.delete(waiter)
    const queue = this.#destinations.get(keyOf(waiter)) as DestinationQueue
    if (isGranted) queue.movedAt = this.#clock.monotonic()
    queue.waiters.delete(waiter)
    if (queue.waiters.size === 0) this.#destinations.delete(keyOf(waiter))
    waiter.onEnd(isGranted)
  }

  /** Rejects the large bodies that have waited for `standstillMs` in total, even if their queue moves. */
  rejectOverdue(): void {
    const now = this.#clock.monotonic()
    for (const [waiter, { since }] of this.#waiters)
      if (!waiter.isSmall && now - since >= standstillMs) this.remove(waiter, false)
  }

  /**
   * The bodies retry in a microtask, so that none of them changes the budget in the middle of another change.
   */
  wake(): void {
    if (this.#isWakeScheduled || this.#waiters.size === 0) return
    this.#isWakeScheduled = true
    queueMicrotask(() => {
      this.#isWakeScheduled = false
      for (const waiter of this.#waiters.keys()) if (waiter.retry()) this.remove(waiter, true)
    })
  }
}

function keyOf({ destination, isSmall }: Waiter): string {
  return isSmall ? `small ${destination}` : destination
}
