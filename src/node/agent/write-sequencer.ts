// Keeps a node's writes to one subject (a lock key, such as a row's id) in order until they reach Postgres,
// which orders them from there on.
//
// A write could overtake an earlier one at two points. It could request a connection first, since a write
// that tries to share a commit requests one late. And if both get a connection at once, either statement can
// arrive first. Waiting for the earlier write to finish would be simpler, but a write through another node
// could then overtake the one that waits.
import { type Clock, waitAtMost } from '../../base/clock.ts'

/** After this time on its connection, a write holds its subjects or is waiting for them in Postgres. */
export const headStartMs = 50
/** A write keeps its connection while it waits for an earlier one, which may need that very connection. */
const heldMsMax = 1000

export class WriteSequencer {
  readonly #clock: Clock
  /** For each subject, the latest write that has not finished. */
  readonly #latest = new Map<string, WriteTicket>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  async run<T>(subjects: readonly string[], write: (ticket: WriteTicket) => Promise<T>): Promise<T> {
    const earlier = subjects.flatMap((subject) => this.#latest.get(subject) ?? [])
    const ticket = new WriteTicket(earlier, this.#clock)
    for (const subject of subjects) this.#latest.set(subject, ticket)
    try {
      return await write(ticket)
    } finally {
      ticket.release()
      for (const subject of subjects) if (this.#latest.get(subject) === ticket) this.#latest.delete(subject)
    }
  }
}

/** One write's position in the order of the writes that share a subject with it. */
export class WriteTicket {
  /** False if an earlier write with one of its subjects has not finished. */
  readonly isFirst: boolean
  readonly #clock: Clock
  readonly #inPool = Promise.withResolvers<void>()
  readonly #inPostgres = Promise.withResolvers<void>()
  readonly #earlierInPool: Promise<unknown>
  readonly #earlierInPostgres: Promise<unknown>

  constructor(earlier: readonly WriteTicket[], clock: Clock) {
    this.isFirst = earlier.length === 0
    this.#clock = clock
    this.#earlierInPool = Promise.all(earlier.map((ticket) => ticket.#inPool.promise))
    this.#earlierInPostgres = Promise.all(earlier.map((ticket) => ticket.#inPostgres.promise))
  }

  /** @param write  must request a connection at once */
  async enterPool<T>(write: () => Promise<T>): Promise<T> {
    if (!this.isFirst) await this.#earlierInPool
    this.#inPool.resolve()
    return write()
  }

  /** @param work  has a connection, and locks the subjects with its first statement */
  async enterPostgres<T>(work: () => Promise<T>): Promise<T> {
    if (!this.isFirst) await waitAtMost(this.#clock, heldMsMax, this.#earlierInPostgres)
    const timer = this.#clock.after(headStartMs, this.release)
    try {
      return await work()
    } finally {
      timer.cancel()
      this.release()
    }
  }

  /** Lets later writes go ahead, because this one holds its subjects or has finished. */
  readonly release = (): void => {
    this.#inPool.resolve()
    this.#inPostgres.resolve()
  }
}
