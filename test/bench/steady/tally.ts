// Counts requests and writes, and tells a wrong response from one that a slow machine has caused.
import { UnexpectedResponse } from '../everyday/connection.ts'

/** No time limit of the node is shorter, so it has no reason to give up in a quicker round. */
const slowRoundMs = 5000
/** With these statuses, a node says that a time limit has passed. */
const lateStatuses = [408, 503, 504]

export class Tally {
  requests = 0
  writes = 0
  readonly wrong: string[] = []
  /** Failures for lack of time. */
  readonly late: string[] = []
  readonly #failures: { readonly what: string; readonly error: unknown }[] = []
  #wasSlow = false

  fail(what: string, error: unknown): void {
    this.#failures.push({ what, error })
  }

  /** A round after a slow one counts as slow too: the node may have closed connections in the meantime. */
  endRound(tookMs: number): void {
    const isSlow = tookMs > slowRoundMs
    for (const { what, error } of this.#failures.splice(0)) {
      const list = (isSlow || this.#wasSlow) && mayBeLate(error) ? this.late : this.wrong
      list.push(`${what}: ${error}`)
    }
    this.#wasSlow = isSlow
  }
}

/** No lack of time explains other bytes in a body, or the state from before a write. */
function mayBeLate(error: unknown): boolean {
  if (!(error instanceof UnexpectedResponse)) return true
  return error.status === undefined || lateStatuses.includes(error.status)
}
