// Limits the rate of new TLS handshakes and upstream connections to what the memory budget allows. A
// connection's memory use shows only later, when its first body arrives.
import type { Clock } from '../clock.ts'
import { type Memory, sweepMs } from './memory-budget.ts'

/**
 * This many connections may open in each interval even without free memory, so that no connection waits
 * forever.
 */
const connectionsMin = 8

export interface ConnectionPacerOptions {
  readonly memory: Memory
  readonly clock: Clock
  /** A connection counts as new for this many intervals of `sweepMs`. */
  readonly intervals: number
  /** Called at the end of each interval, when more connections may be allowed. */
  readonly onCapacity: () => void
}

export class ConnectionPacer {
  readonly #options: ConnectionPacerOptions
  /** The new connections, oldest first, each with the interval in which it opened. */
  readonly #new = new Map<object, number>()
  #interval = 0
  #addedInInterval = 0
  #isScheduled = false

  constructor(options: ConnectionPacerOptions) {
    this.#options = options
  }

  get hasCapacity(): boolean {
    return this.#addedInInterval < connectionsMin || this.#new.size < this.#options.memory.newConnectionsMax
  }

  add(connection: object): void {
    if (this.#options.memory.newConnectionsMax === Number.POSITIVE_INFINITY) return
    this.#new.set(connection, this.#interval)
    this.#addedInInterval++
    this.#schedule()
  }

  /** Stops counting a connection that has closed, or has turned out to use little memory. */
  remove(connection: object): void {
    if (this.#new.get(connection) === this.#interval) this.#addedInInterval--
    this.#new.delete(connection)
  }

  #schedule(): void {
    if (this.#isScheduled || this.#new.size === 0) return
    this.#isScheduled = true
    this.#options.clock.after(sweepMs, () => this.#endInterval())
  }

  #endInterval(): void {
    const { intervals, memory, onCapacity } = this.#options
    this.#isScheduled = false
    this.#addedInInterval = 0
    this.#interval++
    for (const [connection, opened] of this.#new)
      if (opened + intervals <= this.#interval) this.#new.delete(connection)
    memory.check()
    onCapacity()
    this.#schedule()
  }
}
