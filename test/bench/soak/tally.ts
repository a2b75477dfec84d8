// Counts requests and writes, and distinguishes a wrong response from a failure that a fault or a slow
// machine has caused.
import { UnexpectedResponse } from '../everyday/connection.ts'

/** No timeout of the node is shorter, so it has no reason to give up in a quicker round. */
const usualSlowRoundMs = 5000
/** With these statuses, a node reports a timeout, or that Postgres is unreachable. */
const lateStatuses = [408, 503, 504]

export interface Round {
  readonly tookMs: number
  readonly hasFault: boolean
}

interface Failure {
  /** A fault may fail a change, which is a write or the check of its effect, but not the load. */
  readonly of: 'load' | 'change'
  readonly what: string
  readonly error: unknown
}

export class Tally {
  requests = 0
  writes = 0
  /** Writes that reported a lagging node. Their effect is not checked. */
  incomplete = 0
  /** Failed changes that a fault explains. */
  disturbed = 0
  readonly wrong: string[] = []
  /** Failures caused by timeouts. */
  readonly late: string[] = []
  readonly #slowRoundMs: number
  readonly #failures: Failure[] = []
  #lastRound: Round | undefined

  constructor(slowRoundMs = usualSlowRoundMs) {
    this.#slowRoundMs = slowRoundMs
  }

  fail(of: Failure['of'], what: string, error: unknown): void {
    this.#failures.push({ of, what, error })
  }

  /** A slow round or a fault also excuses the next round, since connections may have closed in between. */
  endRound(round: Round): void {
    const rounds = [round, this.#lastRound ?? round]
    const isSlow = rounds.some(({ tookMs }) => tookMs > this.#slowRoundMs)
    const hasFault = rounds.some(({ hasFault }) => hasFault)
    for (const { of, what, error } of this.#failures.splice(0)) {
      if (of === 'change' && hasFault && isExcusable(error)) this.disturbed++
      else (isSlow && isExcusable(error) ? this.late : this.wrong).push(`${what}: ${error}`)
    }
    this.#lastRound = round
  }
}

/** Wrong bytes in a body and stale state from before a write are never tolerated. */
function isExcusable(error: unknown): boolean {
  if (!(error instanceof UnexpectedResponse)) return true
  return error.status === undefined || lateStatuses.includes(error.status)
}
