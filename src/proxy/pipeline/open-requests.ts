// The open requests and stream connections of a gateway. Each entry holds its own links, so the list
// allocates nothing.

import type { OpenCounts } from '../stats/open-counts.ts'
import type { Transfer } from './stalled-transfers.ts'
import type { Termination } from './termination.ts'

export interface OpenRequest extends Transfer {
  /** Only `OpenRequests` uses the links. */
  newer: OpenRequest | undefined
  older: OpenRequest | undefined
  /** Ends the request if `termination` selects it. Never throws. */
  endIfSelected(termination: Termination): void
  /**
   * Returns undefined unless the request arrived after `sinceMs`, and has been sent to the service of a
   * route.
   */
  countOpen?(sinceMs: number): OpenCounts | undefined
}

export class OpenRequests {
  #newest: OpenRequest | undefined = undefined
  readonly #waiting: (() => void)[] = []

  add(request: OpenRequest): void {
    request.older = this.#newest
    if (this.#newest) this.#newest.newer = request
    this.#newest = request
  }

  remove(request: OpenRequest): void {
    const { newer, older } = request
    if (older) older.newer = newer
    if (newer) newer.older = older
    else this.#newest = older
    // An idle connection may still refer to its last request. The links of that request would keep other
    // requests alive.
    request.newer = undefined
    request.older = undefined
    if (!this.#newest && this.#waiting.length > 0) for (const resolve of this.#waiting.splice(0)) resolve()
  }

  /** Returns a copy, so requests may finish while the caller walks it. */
  list(): OpenRequest[] {
    const requests: OpenRequest[] = []
    for (let request = this.#newest; request; request = request.older) requests.push(request)
    return requests
  }

  /** Resolves when no request is open. */
  waitUntilEmpty(): Promise<void> {
    if (!this.#newest) return Promise.resolve()
    return new Promise((resolve) => this.#waiting.push(resolve))
  }
}
