// One call to end the open requests of a consumer or a route, within one gateway.
//
// A request that is still in its plugins may have read a credential without having a consumer yet. Such a
// request keeps the ending, and asks it again when the plugins are done. So it never reaches the service,
// however long they take.
import type { Clock } from '../../base/clock.ts'
import type { EndedCounts, RequestOwner } from '../../reports/ended-requests.ts'
import type { RequestOwners } from '../http/request.ts'

/** The counts wait this long for requests in their plugins. Most of these requests belong to someone else. */
const verdictWaitMs = 250
/** A client that takes no error page within this time is cut off. */
const pageWaitMs = 100

export class Ending {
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

  /** Announces a request in its plugins, which calls `onDecided` afterwards. */
  expectVerdict(): void {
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

  /** Calls `reset` unless the client has taken its error page soon. */
  limitPage(closed: Promise<unknown>, reset: () => void): void {
    const timer = this.#clock.after(pageWaitMs, reset)
    void closed.then(() => timer.cancel())
  }

  /** Resolves once the counted requests are closed. Call it after every open request was asked. */
  async result(): Promise<EndedCounts> {
    if (this.#undecided > 0) {
      const timer = this.#clock.after(verdictWaitMs, this.#decided.resolve)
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
