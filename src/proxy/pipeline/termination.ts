// A termination is one call of `POST /end-requests` within one gateway. It ends the open requests of a
// consumer or a route.
//
// A request whose plugins still run may have read a credential without having a consumer yet. Such a request
// keeps the termination, and checks it again when the plugins are done. So it never reaches the service,
// however long they take.
import type { Clock } from '../../base/clock.ts'
import type { EndedCounts, RequestOwner } from '../../reports/ended-requests.ts'
import type { RequestOwners } from '../http/request.ts'

/**
 * `result` waits this long for requests whose plugins still run. The wait is short because most of them turn
 * out to belong to other consumers.
 */
const undecidedWaitMs = 250
/** A client that does not read its error page within this time is disconnected. */
const errorPageTimeoutMs = 100

export class Termination {
  readonly #owner: RequestOwner
  readonly #clock: Clock
  readonly #counts: EndedCounts = { requests: 0, websockets: 0, connections: 0 }
  readonly #closes: Promise<unknown>[] = []
  readonly #decided = Promise.withResolvers<void>()
  #undecided = 0

  constructor(owner: RequestOwner, clock: Clock) {
    this.#owner = owner
    this.#clock = clock
  }

  selects(owners: Partial<RequestOwners> | undefined): boolean {
    const { kind, ids } = this.#owner
    return ids.includes(owners?.[kind]?.id as string)
  }

  /** Registers a request whose plugins still run. The request calls `onDecided` when they are done. */
  addUndecided(): void {
    this.#undecided++
  }

  onDecided(): void {
    if (--this.#undecided === 0) this.#decided.resolve()
  }

  /** Counts a request that is being ended. */
  add(kind: keyof EndedCounts, closed: Promise<unknown>): void {
    this.#counts[kind]++
    this.#closes.push(closed)
  }

  /** Calls `reset` unless the client reads its error page in time. */
  setErrorPageTimeout(closed: Promise<unknown>, reset: () => void): void {
    const timer = this.#clock.after(errorPageTimeoutMs, reset)
    void closed.then(() => timer.cancel())
  }

  /**
   * Resolves once the counted requests are closed. Call it after `endIfSelected` was called on every open
   * request.
   */
  async result(): Promise<EndedCounts> {
    if (this.#undecided > 0) {
      const timer = this.#clock.after(undecidedWaitMs, this.#decided.resolve)
      await this.#decided.promise
      timer.cancel()
    }
    const counts = { ...this.#counts }
    await Promise.all(this.#closes)
    return counts
  }
}

export function sumEnded(parts: readonly EndedCounts[]): EndedCounts {
  const sum = (kind: keyof EndedCounts) => parts.reduce((total, part) => total + part[kind], 0)
  return { requests: sum('requests'), websockets: sum('websockets'), connections: sum('connections') }
}
